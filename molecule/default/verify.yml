---
- name: Verify the recovered key and the vault
  hosts: mail1
  gather_facts: false
  roles: [keyops.lifecycle.testing]
  tasks:
    - name: Decrypt the message with openssl
      ansible.builtin.command:
        cmd: openssl cms -decrypt -in message.p7m -inkey mail.key -recip mail.pem
        chdir: "{{ keys_folder }}"
      register: decrypted
      changed_when: false

    - name: List the archived keys
      keyops.lifecycle.key_archive_info:
        vault: "{{ keyops_vault }}"
      register: archived

    - name: Check that the message is readable, and that the signing key is not archived
      ansible.builtin.assert:
        that:
          - decrypted.stdout == message
          - archived.results | map(attribute='place') | list == [keys_folder ~ '/mail.key']
        quiet: true
