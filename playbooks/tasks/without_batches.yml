# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Run the role __keyops_role on all hosts at once. Its first task refuses a keyops_serial that Ansible did not see while it loaded the playbook.
- name: Run the role, and summarize even after a failure
  block:
    - name: Run the role
      ansible.builtin.import_tasks: run_{{ __keyops_role }}.yml
      vars:
        __keyops_in_batches: false
  rescue:
    - name: Keep the failure
      ansible.builtin.import_tasks: keep_failure.yml
  always:
    - name: Save the result
      ansible.builtin.import_tasks: result.yml
      vars:
        __keyops_result_of: "{{ __keyops_role }}"

    - name: Summarize
      ansible.builtin.import_tasks: summary.yml
      vars:
        __keyops_summarized: ["{{ __keyops_role }}"]
