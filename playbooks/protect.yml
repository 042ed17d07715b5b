# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Add the post-quantum layer to the shares in the vault that lack it:
#   ansible-playbook -i inventory keyops.lifecycle.protect
# Each agent in keyops_recovery_groups needs a post_quantum_certificate. A vault server requires the duty migrator.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Protect the archive against quantum computers
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    keyops_recovery_groups: "{{ __keyops_groups_of_hosts }}"
  vars_files: [vars/inventory_dir.yml, vars/recovery_groups.yml]
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - query('ansible.builtin.varnames', '^keyops_vault(_of)?$') | length > 0
          - keyops_recovery_groups | length > 0
        fail_msg: Set keyops_vault, and keyops_recovery_groups for at least one host.
        quiet: true

    - name: Add the missing layers
      keyops.lifecycle.share_protection:
        vault: "{{ lookup('keyops.lifecycle.vault', 'migrator') }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
      register: __keyops_protection

    - name: Show how many keys are still unprotected
      ansible.builtin.debug:
        msg: >-
          {{ __keyops_protection.results | map(attribute='added') | sum }} share(s) received the post-quantum layer. {{ __keyops_protection.unprotected }} of
          {{ __keyops_protection.key_count }} key(s) are not protected yet{{ __keyops_next if __keyops_protection.unprotected else '.' }}
      vars:
        __keyops_next: ": the vault still has their shares without the layer. Request a decision to destroy those (docs/reference/agents.md)."

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
