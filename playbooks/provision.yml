# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Generate keys, archive the nonsigning ones, create CSRs and obtain certificates (docs/reference/certificates.md):
#   ansible-playbook -i inventory keyops.lifecycle.provision
- name: Require a host to work on
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: hosts
    __keyops_required: [keyops_keys]

- name: Provision keys
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Run the role, and summarize even after a failure
      block:
        - name: Generate, archive and certify
          ansible.builtin.import_role:
            name: keyops.lifecycle.provision
            rolespec_validate: false  # it would cost a task per host; the modules validate the variables that they use
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: [provision]
