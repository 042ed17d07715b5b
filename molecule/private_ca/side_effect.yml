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
        copy_is: valid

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
        copy_is: revoked

- name: Give the intermediate a new key
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Read the intermediate's name, which ends with its key ID
      ansible.builtin.command:
        argv: [openssl, x509, -noout, -issuer, -in, "{{ work_folder }}/copy.pem"]
      register: first_issuer
      changed_when: false

    - name: Replace that key
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate -e keyops_rotate_key_ids={{ first_issuer.stdout.split() | last }}
        root_link: up
        intermediates: [issuing]
        issuer: issuing
        copy_is: revoked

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
        copy_is: revoked

    - name: Change the issuer
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing, issuing2]
        issuer: issuing2
        copy_is: revoked

    - name: Drop the first intermediate
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing2]
        issuer: issuing2
        copy_is: without_crl

    - name: Revoke the first intermediate, of which the members learn in the next run
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        collection_prefix: ""
        command: "{{ playbook_dir | quote }}/revoke_intermediate.yml -e former_key_id={{ first_issuer.stdout.split() | last }}"
        root_link: up
        intermediates: [issuing2]
        issuer: issuing2
        copy_is: without_crl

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
        copy_is: revoked

    - name: Change the issuer of one member, so that the two have different roots
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate --limit web1
        root_link: down
        intermediates: [issuing2, issuing3]
        issuer: issuing3
        web2_issuer: issuing2
        copy_is: revoked

    - name: Change the issuer of the other
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing2, issuing3]
        issuer: issuing3
        copy_is: revoked

    - name: Drop the first root
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate
        root_link: down
        intermediates: [issuing3]
        issuer: issuing3
        copy_is: untrusted
