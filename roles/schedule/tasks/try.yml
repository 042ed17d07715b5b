# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The new configuration is not written yet, so a job that fails this test keeps its old one.
- name: Test each job as its user
  ansible.builtin.command:
    argv: >-
      {{ [keyops_schedule_python, '-IB', keyops_schedule_library_dir ~ '/keyops_job',
          '--check', item.user, keyops_schedule_config_dir] }}
    stdin: "{{ lookup('ansible.builtin.template', 'job.json.j2') }}"
  register: __keyops_schedule_tried
  changed_when: false
  failed_when: false
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"

- name: Fail if a job cannot run
  ansible.builtin.assert:
    that: __keyops_failed_jobs | length == 0
    fail_msg: >-
      keyops_schedule_jobs: nothing was scheduled. {{ __keyops_failed_jobs | map(attribute='stderr') | join(' ') }}
    quiet: true
  vars:
    __keyops_failed_jobs: "{{ __keyops_schedule_tried.results | selectattr('rc', 'defined') | rejectattr('rc', 'eq', 0) }}"

- name: Warn of what a job cannot read
  keyops.lifecycle._warn:
    id: job-input-unreadable
    details:
      output: "{{ __keyops_job_warnings | join(' ') }}"
  when: __keyops_job_warnings | length > 0
  vars:
    __keyops_job_warnings: "{{ __keyops_schedule_tried.results | map(attribute='stdout', default='') | select | list }}"
