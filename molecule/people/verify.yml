---
- name: Verify that the vault has all the state
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Erase the station
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/reset", host1]
      changed_when: true

    - name: Repeat the finished orders, which starts nothing again
      ansible.builtin.import_tasks: tasks/run.yml
      vars:
        step: rebuilt
        status: 2
        duties: [archiver]
        arguments: "{{ orders }}"
        rows: ["{{ anna_married }}", "{{ ben }}", "{{ cara }}", "{{ dev }}", "{{ eva }}"]
        expected:
          files: []
          address_book:
            - anna/ordered/encryption
            - anna/ordered/signing
            - ben/ordered/encryption
            - ben/ordered/signing
            - cara/second/encryption
            - cara/second/signing
            - dev/ordered/encryption
            - dev/ordered/signing
            - eva/ordered/encryption
            - eva/ordered/signing

    - name: Check the totals, and that the run has failed because the orders' files were taken
      ansible.builtin.assert:
        that:
          - "'People: 5 listed, 5 with current keys' in run.stdout"
          - "'has already finished' in run.stdout + run.stderr"
        fail_msg: "{{ run.stdout_lines }}"
