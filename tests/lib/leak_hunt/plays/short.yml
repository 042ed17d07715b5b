---
- name: Short passphrases, taken from the keys' own IDs
  hosts: host2
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ keyops_vault }}"
  tasks:
    - name: Short look
      keyops.lifecycle.private_key_info:
        keys: "{{ leak_short | map('dict2items') | map('selectattr', 'key', 'in', ['key', 'passphrase']) | map('items2dict') }}"

    - name: Short archive
      keyops.lifecycle.key_archive:
        keys: "{{ leak_short }}"
        key_owner: host2
        recovery_groups: "{{ keyops_recovery_groups }}"

    - name: Short request for certificates
      keyops.lifecycle.csr:
        keys:
          - key: "{{ leak_short[0].key }}"
            passphrase: "{{ leak_short[0].passphrase }}"
            usage: key_agreement
            path: /etc/keyops/short.csr
            subject: CN=short

    - name: Lose the keys
      ansible.builtin.command:
        argv: "{{ ['rm'] + leak_short | map(attribute='key') }}"
        removes: "{{ leak_short[0].key }}"

    - name: Short request
      keyops.lifecycle.recovery_request:
        keys: "{{ leak_short_wanted }}"
        key_owner: host2
        reason: lost
        signing_key: /etc/keyops/signature.key
        signing_key_passphrase: "{{ leak_short_requester }}"
        signing_certificate: /etc/keyops/signature.pem
        letters: true
