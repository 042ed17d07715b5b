---
- name: Retire keys
  hosts: host1
  gather_facts: false
  tasks:
    - name: Remove an archived key, replace another
      keyops.lifecycle.private_key:
        vault: "{{ keyops_vault }}"
        keys:
          - key: /etc/keyops/retired.key
            state: absent
            passphrase: "{{ leak_passphrases.retired }}"
          - key: /etc/keyops/renewed.key
            usage: key_transport
            algorithm: rsa-2048
            regenerate: always
            passphrase: "{{ leak_passphrases.renewed }}"
      register: leak_retired

    - name: Remove a key that is not archived
      keyops.lifecycle.private_key:
        vault: "{{ keyops_vault }}"
        keys:
          - key: /etc/keyops/renewed.key
            state: absent
            passphrase: "{{ leak_passphrases.renewed }}"
      register: leak_kept
      failed_when: leak_kept.error_class | default('') != 'NotArchivedRefused'

    - name: Archive the new key
      ansible.builtin.include_role:
        name: keyops.lifecycle.archive
      vars:
        keyops_keys:
          - key: /etc/keyops/renewed.key
            usage: key_transport
            passphrase: "{{ leak_passphrases.renewed }}"
