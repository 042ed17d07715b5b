# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_testing_dir: >-
  {{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY',
            default=undef(hint='Outside Molecule, set keyops_testing_dir to a new directory for the throwaway vault.')) }}/keyops
keyops_testing_ca: false
