# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# What the modules of rotation take of the host's keys.
__keyops_rotation_keys: >-
  {{ (keyops_keys if not keyops_rotate_only else keyops_keys | selectattr('key', 'in', dict.fromkeys(keyops_rotate_only)))
     | keyops.lifecycle.key_options('key_rotation', keyops_issuer) }}
# The successors, as items like those of keyops_keys: the same options, at the place and with the request of a successor.
__keyops_successors: >-
  {{ keyops_keys | keyops.lifecycle.successor_keys(keyops_rotation.results | default([]), __keyops_rotation_keys) }}
