---
- name: Verify the daily runs under the new, offline root
  hosts: localhost
  gather_facts: false
  vars:
    root_link: down
    intermediates: [issuing3]
    issuer: issuing3
    answer_to_copy: 400 FAILED:unable to get local issuer certificate
  tasks:
    - name: Rotate
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate

    - name: Check that nothing was left to change
      ansible.builtin.assert:
        that: run.stdout is not search('changed=[1-9]')
        fail_msg: "{{ run.stdout }}"
        quiet: true

    - name: Audit
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: audit
