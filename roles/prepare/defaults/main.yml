# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_disks: []
keyops_tokens: []
keyops_has_tokens: "{{ keyops_tokens | length > 0 }}"
keyops_post_quantum: "{{ lookup('keyops.lifecycle.has_post_quantum_keys') }}"
keyops_token_packages:
  - python3-venv
  - softhsm2
  - opensc
keyops_token_python: /opt/keyops/venv/bin/python3
keyops_token_libraries:
  - python-pkcs11>=0.9.4
keyops_system_python: /usr/bin/python3
keyops_strict: false
