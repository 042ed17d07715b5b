---
- name: Look at everything, and show all that comes back
  hosts: fleet
  gather_facts: true
  gather_subset: [min]
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ keyops_vault }}"
  tasks:
    - name: Archive the signature key, mislabelled as an encryption key
      keyops.lifecycle.key_archive:
        key_owner: "{{ inventory_hostname }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        keys:
          - key: /etc/keyops/signature.key
            usage: key_agreement
            passphrase: "{{ leak_passphrases.signature }}"
            accept_declared_usage: true
      register: leak_refused
      ignore_errors: true

    - name: It must have been refused
      ansible.builtin.assert:
        that: leak_refused is failed and 'Refused' in leak_refused.error_class

    - name: Look at the keys
      keyops.lifecycle.private_key_info:
        keys: "{{ keyops_keys | map('dict2items') | map('selectattr', 'key', 'in', ['key', 'passphrase']) | map('items2dict') }}"
        search:
          paths: [/etc]
      register: leak_info

    - name: Look at the archive
      keyops.lifecycle.key_archive_info:
        key_owner: "{{ inventory_hostname }}"
      register: leak_archived

    - name: Show what was registered
      ansible.builtin.debug:
        var: "{{ item }}"
      loop: [leak_info, leak_refused, leak_archived]

    - name: Keep it in the fact cache
      ansible.builtin.set_fact:
        leak_kept: "{{ [leak_info, leak_refused, leak_archived] }}"
        cacheable: true

    - name: Look at one key after the other
      keyops.lifecycle.private_key_info:
        keys:
          - key: "/etc/keyops/{{ name }}.key"
            passphrase: "{{ leak_passphrases[name] }}"
      loop: [signature, encryption]
      loop_control:
        loop_var: name
        label: "{{ name }}"
        extended: true
      until: leak_loop.attempts | default(1) > 1
      retries: 2
      delay: 0
      register: leak_loop

    - name: The second attempt had the passphrases too
      ansible.builtin.assert:
        that: leak_loop.results | map(attribute='results') | flatten | map(attribute='key_id') | select('string') | length == 2

    - name: Show the loop
      ansible.builtin.debug:
        var: leak_loop
