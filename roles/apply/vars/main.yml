# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The keys of all lists, also where their names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none, _skips_unreadable=true) or keyops_keys }}"
# keyops_disks without evaluating its credentials. Tasks read only this variable.
__keyops_disks: "{{ lookup('keyops.lifecycle.declared_keys', disks=true) }}"
