---
- name: Schedule the renewal
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    ansible_python_interpreter: /usr/bin/python3
    ansible_pipelining: true
    keyops_schedule_with: systemd
    keyops_schedule_start: false  # this play runs while the machine's disk is built
    keyops_schedule_jobs:
      - name: rotate
        playbook: keyops.lifecycle.rotate
        inventory: ["{{ playbook_dir }}/inventory.yml"]
        on_calendar: minutely
        failure_hook: [/bin/sh, -c, echo failed >>/run/alerts]
  roles:
    - role: keyops.lifecycle.schedule
