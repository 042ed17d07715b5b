# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Make the missing tokens
  keyops.lifecycle.hsm_token:
    tokens: "{{ keyops_tokens }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_made_tokens
