---
- name: Work for another host
  hosts: host1
  gather_facts: false
  vars:
    place: /etc/keyops/delegated.key
  module_defaults:
    group/keyops.lifecycle.all:
      state_dir: /var/lib/keyops-delegated
    group/keyops.lifecycle.vault:
      vault: "{{ keyops_vault }}"
  tasks:
    - name: Make a key on host2
      keyops.lifecycle.private_key:
        keys:
          - key: "{{ place }}"
            usage: key_agreement
            algorithm: ec-p256
      delegate_to: host2

    - name: Archive it
      keyops.lifecycle.key_archive:
        key_owner: files@example.com
        recovery_groups: "{{ keyops_recovery_groups }}"
        keys:
          - key: "{{ place }}"
      delegate_to: host2
      register: archived

    - name: Look at it where it is
      keyops.lifecycle.private_key_info:
        keys:
          - key: "{{ place }}"
      delegate_to: host2
      register: there

    - name: Look for it where it is not
      keyops.lifecycle.private_key_info:
        keys:
          - key: "{{ place }}"
      register: here

    - name: Archive a signing key under a false name
      keyops.lifecycle.key_archive:
        key_owner: host2
        recovery_groups: "{{ keyops_recovery_groups }}"
        keys:
          - key: "{{ place | dirname }}/login.key"
            usage: key_transport
            passphrase: "{{ hostvars['host2'].passphrase }}"
            accept_declared_usage: true
      delegate_to: host2
      register: mislabelled
      failed_when: mislabelled.error_class | default('') != 'SigningUsageRefused'

- name: See what the vault says of it
  hosts: host1
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ keyops_vault }}"
  tasks:
    - name: Look it up
      keyops.lifecycle.key_archive_info:
        keys:
          - key_id: "{{ archived.results[0].key_id }}"
      register: known

    - name: The record must name the host that has the key
      ansible.builtin.assert:
        that:
          - known.results[0].archived
          - known.results[0].host == 'host2'
          - there.results[0].key_id == archived.results[0].key_id
          - there.results[0].evidence.receipt.sealed_key == known.results[0].sealed_key
          - not here.results[0].exists
        fail_msg: "{{ {'known': known, 'there': there, 'here': here} | to_nice_yaml }}"
        quiet: true
