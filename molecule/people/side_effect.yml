---
# What the operator orders for named people.
- name: Replace devices and a file
  hosts: localhost
  gather_facts: false
  vars:
    duties: [archiver, restorer]
    arguments: "{{ orders }}"
    rows: ["{{ anna_married }}", "{{ ben }}", "{{ cara }}", "{{ dev }}", "{{ eva }}"]
    revoked_by_now:
      cessationOfOperation: [ben/second/encryption, ben/second/signing, dev/second/signing, eva/second/signing]
      keyCompromise:
        - anna/first/encryption
        - anna/first/signing
        - anna/married/encryption
        - anna/married/signing
        - anna/second/encryption
        - anna/second/signing
  tasks:
    - name: Leave Anna, Dev and Eva without keys
      ansible.builtin.file:
        path: "{{ work_folder }}/devices/{{ item }}"
        state: absent
      loop: [anna, dev, eva]

    - name: Report Anna's lost laptop, Dev's new one and Eva's missing file, while Ben returns
      ansible.builtin.import_tasks: tasks/run.yml
      vars:
        step: ordered
        expected:
          files:
            - [anna/ordered/encryption, anna/ordered/signing]
            - [ben/ordered/encryption, ben/ordered/signing]
            - [dev/ordered/encryption, dev/ordered/signing]
            - [eva/ordered/encryption, eva/ordered/signing]
          revoked: "{{ revoked_by_now }}"
          readable:
            anna: [anna/ordered/encryption]
            ben: [ben/ordered/encryption, ben/second/encryption]
            cara: [cara/second/encryption]
            dev: [dev/ordered/encryption]
            eva: [eva/ordered/encryption]

    - name: Check that the address book has none of the lost keys
      ansible.builtin.assert:
        that: (observed.stdout | from_json).address_book | select('match', 'anna/') | list == []

    - name: Let two agents approve the requests for Anna's and Dev's keys
      ansible.builtin.command:
        argv: "{{ office + ['approve'] + item }}"
      loop: "{{ ['anna', 'dev'] | zip(run.stdout | regex_findall('Request ID: +([0-9a-f]{64})')) | map('list') | list }}"
      changed_when: true

    - name: Repeat the command
      ansible.builtin.import_tasks: tasks/run.yml
      vars:
        step: approved
        expected:
          files:
            - [anna/first/encryption, anna/married/encryption, anna/ordered/encryption, anna/second/encryption]
            - [dev/ordered/encryption, dev/second/encryption]
          revoked: "{{ revoked_by_now }}"
          readable:
            anna: [anna/first/encryption, anna/married/encryption, anna/ordered/encryption, anna/second/encryption]
            ben: [ben/ordered/encryption, ben/second/encryption]
            cara: [cara/second/encryption]
            dev: [dev/ordered/encryption, dev/second/encryption]
            eva: [eva/ordered/encryption]
