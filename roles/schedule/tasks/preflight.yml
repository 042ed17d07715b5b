# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Detect the service manager and the package manager
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", service_mgr, pkg_mgr]  # not the environment, which may hold a credential
  when: >-
    (keyops_schedule_with == 'auto' and ansible_facts.service_mgr is not defined)
    or (keyops_schedule_packages | length > 0 and ansible_facts.pkg_mgr is not defined)

- name: Check that job names are unique
  ansible.builtin.assert:
    that: __keyops_schedule_all | map(attribute='name') | unique | length == __keyops_schedule_all | length
    fail_msg: "keyops_schedule_jobs: two jobs have the same name. Give each job a unique name."
    quiet: true

- name: Validate names, users and paths
  ansible.builtin.assert:
    that:
      - item.name is regex('[a-z][a-z0-9_-]{0,40}', match_type='fullmatch')
      - item.user is regex('[a-z_][a-z0-9_-]{0,31}', match_type='fullmatch')
      - item.environment_file is regex('(' ~ __keyops_schedule_safe_path ~ ')?', match_type='fullmatch')
      - keyops_schedule_python is regex(__keyops_schedule_safe_path, match_type='fullmatch')
      - keyops_schedule_library_dir is regex(__keyops_schedule_safe_path, match_type='fullmatch')
      - keyops_schedule_config_dir is regex(__keyops_schedule_safe_path, match_type='fullmatch')
    fail_msg: >-
      keyops_schedule_jobs: name and user may contain only lower-case letters, digits, - and _, and must begin with a letter.
      environment_file, keyops_schedule_python and the directories must be absolute paths of letters, digits and . _ - only, because they
      are written to a crontab or a unit.
    quiet: true
  loop: "{{ __keyops_schedule_all }}"
  loop_control:
    label: "{{ item.name }}"

- name: Check that each job has a valid schedule
  ansible.builtin.assert:
    that: >-
      (item.on_calendar is regex('[A-Za-z0-9*][A-Za-z0-9*:.,/~ _+-]*', match_type='fullmatch') if __keyops_schedule_systemd | bool
       else item.cron | keyops.lifecycle.cron_problem == '')
    fail_msg: >-
      keyops_schedule_jobs: the job {{ item.name }} needs
      {{ 'on_calendar, a calendar expression of systemd.time(7)' if __keyops_schedule_systemd | bool
         else 'a valid schedule in cron: ' ~ item.cron | keyops.lifecycle.cron_problem }}.
    quiet: true
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"

- name: Validate the calendar expressions
  ansible.builtin.command:
    argv: [systemd-analyze, calendar, "{{ item.on_calendar }}"]
  register: __keyops_schedule_calendars
  changed_when: false
  check_mode: false
  loop: "{{ __keyops_schedule_present if __keyops_schedule_systemd | bool else [] }}"
  loop_control:
    label: "{{ item.name }}"

- name: Report a calendar date that never comes
  keyops.lifecycle._warn:
    id: timer-never-starts
    details:
      jobs: "{{ __keyops_idle_jobs }}"
  when: __keyops_idle_jobs | length > 0
  vars:
    __keyops_idle_jobs: >-
      {{ __keyops_schedule_calendars.results | default([]) | selectattr('stdout', 'defined')
         | selectattr('stdout', 'search', 'Next elapse: never') | map(attribute='item.name') | list }}

# An older systemd ignores the setting, and the job would fail at its first scheduled run.
- name: Check that systemd supports LoadCredential
  when:
    - __keyops_schedule_systemd | bool
    - __keyops_schedule_present | rejectattr('environment_file', 'eq', '') | length > 0
  block:
    - name: Read the version of systemd
      ansible.builtin.command:
        argv: [systemd-analyze, --version]
      register: __keyops_systemd
      changed_when: false
      check_mode: false

    - name: Require systemd 247
      ansible.builtin.assert:
        that: __keyops_systemd.stdout | regex_search('[0-9]+') | int >= 247
        fail_msg: >-
          keyops_schedule_jobs: environment_file requires systemd 247 or later (LoadCredential), and this host has
          {{ __keyops_systemd.stdout_lines[0] }}. Set keyops_schedule_with to cron.
        quiet: true

- name: Reject arguments that set variables or prompt for a password
  ansible.builtin.assert:
    that: item.arguments | select('match', '-[CDbvhkKJ]*[ekKJ]|--e|--ask') | length == 0
    fail_msg: >-
      keyops_schedule_jobs: the job {{ item.name }} has arguments that set variables or ask for a password. Put variables
      into variables, secrets into environment_file, and read them with the lookup ansible.builtin.env.
    quiet: true
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"

- name: Inspect the environment files
  ansible.builtin.stat:
    path: "{{ item.0 }}"
    get_checksum: false
  register: __keyops_schedule_environment_files
  # With cron, the job's user reads the file; with systemd, root does.
  loop: >-
    {{ __keyops_schedule_present | rejectattr('environment_file', 'eq', '')
       | map(attribute='environment_file') | zip(__keyops_schedule_present | rejectattr('environment_file', 'eq', '')
       | map(attribute='user')) | unique }}
  loop_control:
    label: "{{ item.0 }}"

- name: Check the owner and mode of the environment files
  ansible.builtin.assert:
    that:
      - file.stat.exists or ansible_check_mode
      - not file.stat.exists or file.stat.mode in ['0600', '0400']
      - not file.stat.exists or file.stat.pw_name in [file.item.1] + (__keyops_schedule_systemd | bool) | ternary(['root'], [])
    fail_msg: >-
      keyops_schedule_jobs: the environment file {{ file.item.0 }} must exist, belong to {{ file.item.1 }}
      {{ (__keyops_schedule_systemd | bool) | ternary('or to root', '(with systemd, root may own it)') }}, and have the
      mode 0600.
    quiet: true
  loop: "{{ __keyops_schedule_environment_files.results }}"
  loop_control:
    loop_var: file
    label: "{{ file.item.0 }}"
