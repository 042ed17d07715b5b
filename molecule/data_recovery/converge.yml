---
# The years in which the owner worked.
- name: Provision and archive
  ansible.builtin.import_playbook: keyops.lifecycle.provision

- name: Certify the keys
  hosts: servers
  gather_facts: false
  tasks:
    - name: Issue certificates
      ansible.builtin.include_tasks: ../shared/issue_certificates.yml

- name: Archive the certificates
  ansible.builtin.import_playbook: keyops.lifecycle.archive

- name: Send mail to the owner
  hosts: owners_machine
  gather_facts: false
  tasks:
    - name: Fetch the owner's certificates
      ansible.builtin.fetch:
        src: "{{ item.request.path | regex_replace('csr$', 'pem') }}"
        dest: "{{ scenario_folder }}/certificates/"
        flat: true
      loop: "{{ keyops_keys }}"
      loop_control:
        label: "{{ item.key }}"

    # To look for them everywhere at the end.
    - name: Fetch the private keys, as no user would
      ansible.builtin.fetch:
        src: "{{ item.key }}"
        dest: "{{ scenario_folder }}/secrets/keys/"
        flat: true
      loop: "{{ keyops_keys }}"
      loop_control:
        label: "{{ item.key }}"

    - name: Make mail and files
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - "{{ project_folder }}/tests/lib/encrypted_data/sent_mail.py"
          - "{{ scenario_folder }}/certificates"
          - "{{ scenario_folder }}/evidence"
          - "{{ how_many_mails }}"
          - volume.ntfs
        creates: "{{ scenario_folder }}/evidence/expected.json"
      delegate_to: localhost
      become: false
