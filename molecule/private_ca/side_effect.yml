---
- name: Take the root offline
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Do the daily run
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing]
        issuer: issuing
        answer_to_copy: 200 CN=web2.example.com from CN=Example issuing

- name: Revoke a client
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Ban and replace the copied key
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: compromise -e keyops_compromised_certificate=copy.pem -e keyops_reason=copied
        root_link: down
        intermediates: [issuing]
        issuer: issuing
        answer_to_copy: 400 FAILED:certificate revoked

- name: Replace the intermediate
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Declare a second intermediate
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: provision
        root_link: up
        intermediates: [issuing, issuing2]
        issuer: issuing
        answer_to_copy: 400 FAILED:certificate revoked

    - name: Change the issuer
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing, issuing2]
        issuer: issuing2
        answer_to_copy: 400 FAILED:certificate revoked

    - name: Drop the first intermediate
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing2]
        issuer: issuing2
        answer_to_copy: 400 FAILED:unable to get certificate CRL

- name: Replace the root
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Declare and trust a second root, with its intermediate
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: provision
        root_link: up
        intermediates: [issuing2, issuing3]
        issuer: issuing2
        answer_to_copy: 400 FAILED:unable to get certificate CRL

    - name: Change the issuer of one member, so that the two have different roots
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate --limit web1
        root_link: down
        intermediates: [issuing2, issuing3]
        issuer: issuing3
        web2_issuer: issuing2
        answer_to_copy: 400 FAILED:unable to get certificate CRL

    - name: Change the issuer of the other
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing2, issuing3]
        issuer: issuing3
        answer_to_copy: 400 FAILED:unable to get certificate CRL

    - name: Drop the first root
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing3]
        issuer: issuing3
        answer_to_copy: 400 FAILED:unable to get certificate CRL
