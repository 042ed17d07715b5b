# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Give a rebuilt host back every key that was archived from it:
#   ansible-playbook -i inventory keyops.lifecycle.restore_host -e keyops_host=mail1
# The first run asks for the keys, and says what to tell the agents. When they have approved (keyops.lifecycle.approve), the
# same command puts the keys back, with the modes, owners and certificates that keyops_keys names. It may be killed and run
# again at any time. Keys that sign have no archive: keyops.lifecycle.provision makes new ones afterwards.
- name: See which host it is about
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Fail when no host is named, or an unknown one
      ansible.builtin.import_tasks: tasks/known_host.yml

- name: Restore a host's keys
  hosts: "{{ keyops_host | default('localhost') }}"
  gather_facts: false
  vars:
    keyops_reason: the host was rebuilt
  tasks:
    - name: See that the vault is known
      ansible.builtin.assert:
        that: keyops_vault is defined
        fail_msg: Needed is keyops_vault, with a credential that may ask for keys and restore them.
        quiet: true

    - name: Install what the modules need
      ansible.builtin.include_role:
        name: keyops.lifecycle.prepare

    - name: Run the role, and summarize even after a failure
      block:
        - name: Ask for the keys, or put them back
          ansible.builtin.include_role:
            name: keyops.lifecycle.recovery

        - name: Fail for a host that the vault does not know
          ansible.builtin.fail:
            msg: "{{ __keyops_known.unknown_host }}"
          when: __keyops_known.unknown_host is not none
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: [request, recover]
