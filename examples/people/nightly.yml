---
# Each step runs even if an earlier one failed for someone. The play then fails at its end.
- name: Keep everyone's mail keys current
  hosts: station
  gather_facts: false
  tasks:
    - name: Deliver keys, then publish certificates
      block:
        - name: Create the files, then mail them
          block:
            - name: Apply the list
              ansible.builtin.include_role:
                name: keyops.lifecycle.people
                rolespec_validate: false  # the role validates its variables, and revokes even if some are wrong
          always:
            - name: Mail the waiting files
              mail_waiting_files:
                table: "{{ keyops_people_dir }}/waiting.json"
                relay: "{{ mail_relay }}"
                port: "{{ mail_port }}"
                sender: "{{ mail_sender }}"
                subject: Your mail keys
                body: |
                  The attached file has your keys for signed and encrypted mail.
                  The help desk will give you a page with its password and the steps.
      always:
        - name: Publish the address book
          publish_address_book:
            directory: "{{ keyops_people_dir }}/certificates"
            issuers: ["{{ lookup('ansible.builtin.file', 'ca.pem') }}"]
            url: "{{ ldap_url }}"
            base: "{{ ldap_base }}"
            bind_dn: "{{ ldap_bind_dn }}"
            password_file: "{{ ldap_password_file }}"
