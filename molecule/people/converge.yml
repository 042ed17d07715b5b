---
# What the list alone causes. These runs have only the archiver's login.
- name: Follow the list
  hosts: localhost
  gather_facts: false
  vars:
    duties: [archiver]
  tasks:
    # No certificate outlasts its CA's, and each is backdated by an hour. So Anna's first ones are due at once.
    - name: Give the CA a certificate that expires in 50 minutes
      ansible.builtin.command:
        argv: "{{ office + ['certify_ca', '50'] }}"
      changed_when: true

    - name: Let Anna join
      ansible.builtin.import_tasks: tasks/run.yml
      vars:
        step: first
        status: 2  # the CA is overdue
        rows: ["{{ anna }}"]
        expected:
          files:
            - [anna/first/encryption, anna/first/signing]
          address_book: []

    - name: Renew the CA's certificate
      ansible.builtin.command:
        argv: "{{ office + ['certify_ca', '2000000'] }}"
      changed_when: true

    - name: Renew Anna's keys, and let four people join
      ansible.builtin.import_tasks: tasks/run.yml
      vars:
        step: second
        rows: ["{{ anna }}", "{{ ben }}", "{{ cara }}", "{{ dev }}", "{{ eva }}"]
        expected:
          files:
            - [anna/second/encryption, anna/second/signing]
            - [ben/second/encryption, ben/second/signing]
            - [cara/second/encryption, cara/second/signing]
            - [dev/second/encryption, dev/second/signing]
            - [eva/second/encryption, eva/second/signing]
          address_book: [anna/first/encryption, anna/first/signing]
          revoked: {}

    - name: Let Anna marry, Ben leave, and Cara's row vanish
      ansible.builtin.import_tasks: tasks/run.yml
      vars:
        step: married
        status: 2
        rows: ["{{ anna_married }}", "{{ ben_left }}", "{{ dev }}", "{{ eva }}"]
        expected:
          files:
            - [anna/married/encryption, anna/married/signing]
          subjects: [Anna Öztürk <anna.oeztuerk@example.com>]
          address_book:
            - anna/second/encryption
            - anna/second/signing
            - cara/second/encryption
            - cara/second/signing
            - dev/second/encryption
            - dev/second/signing
            - eva/second/encryption
            - eva/second/signing
          revoked:
            cessationOfOperation: [ben/second/encryption, ben/second/signing]
          readable:
            anna: [anna/first/encryption, anna/married/encryption, anna/second/encryption]
            ben: [ben/second/encryption]
            cara: [cara/second/encryption]
            dev: [dev/second/encryption]
            eva: [eva/second/encryption]

    - name: Check that the run has failed only for Cara
      ansible.builtin.assert:
        that:
          - "'cara: the list no longer has their row' in run.stderr"
          - "'failed=0' in run.stdout"
        fail_msg: "{{ run.stdout_lines }}"
