# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# A departed owner's case: decrypt somebody's mail and files with all keys that they ever had, into a sealed folder:
#   ansible-playbook -i inventory keyops.lifecycle.recover_data -e keyops_host=recovery1 -e @case.yml
# case.yml has keyops_data_owner, keyops_reason, keyops_requester_key, keyops_requester_certificate, keyops_data_folder and
# keyops_data_sources. The first run asks for the keys, and says what to tell the agents; when they have approved
# (keyops.lifecycle.approve), a second run does the rest. It may be killed and run again at any time.
- name: See which host it is about
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Fail when no host is named, or an unknown one
      ansible.builtin.import_tasks: tasks/known_host.yml

- name: Recover data
  hosts: "{{ keyops_host | default('localhost') }}"
  gather_facts: false
  roles:
    - role: keyops.lifecycle.data_recovery
  post_tasks:
    - name: Summarize
      ansible.builtin.import_tasks: tasks/summary.yml
      vars:
        __keyops_summarized: [request, decrypt]
