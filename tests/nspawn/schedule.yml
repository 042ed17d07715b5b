---
- name: Schedule the jobs of an ordinary user
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    ansible_python_interpreter: /usr/bin/python3
    ansible_pipelining: true
    keyops_schedule_user: keyops
    keyops_schedule_packages: []  # cron is installed
    keyops_schedule_jobs: "{{ jobs | map('combine', common_options, list_merge='prepend') }}"
    common_options:
      inventory: ["{{ playbook_dir }}/inventory.yml"]
      on_calendar: "*:*:0/5"
      cron: 17 3 * * *
      failure_hook:
        - /bin/sh
        - -c
        - printf '%s\n' "$KEYOPS_STATUS $KEYOPS_REASON" "$KEYOPS_FAILED_KEYS" >"/run/scenario/$KEYOPS_JOB.alert"
    jobs:
      - name: rotate
        playbook: keyops.lifecycle.rotate
        variables:
          keyops_rotate_before: "{{ rotate_before }}"
          keyops_step_timeout: 30
      - name: proxy
        playbook: keyops.lifecycle.apply
        inventory: [/run/scenario/proxy.yml]  # after the common one
      - name: remote
        playbook: "{{ playbook_dir }}/hang.yml"
        variables: {job: remote, target: db}
      - name: local
        playbook: "{{ playbook_dir }}/hang.yml"
        variables: {job: local}
      - name: limited
        playbook: "{{ playbook_dir }}/hang.yml"
        variables: {job: limited}
        timeout: 30
  roles:
    - role: keyops.lifecycle.schedule
