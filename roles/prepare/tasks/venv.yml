# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create a virtual environment with access to the system's packages
  ansible.builtin.command:
    argv: "{{ __keyops_with_public_umask + [keyops_system_python, '-m', 'venv', '--system-site-packages', __keyops_token_venv] }}"
    creates: "{{ keyops_token_python }}"
  become: true
