---
# Tasks for a host: judges every key of keyops_keys, and what was encrypted to them, with other tools than ours.
- name: Judge every key
  ansible.builtin.command:
    argv:
      - bash
      - -c
      - "{{ lookup('ansible.builtin.file', shared_folder ~ '/judge_keys.sh') }}"
      - judge
      - "{{ certtool | default('') }}"
    stdin: |
      {% for item in keyops_keys %}
      {{ [
        item.key, item.algorithm, item.usage, item.mode | default('0600'),
        item.owner | default(file_owner), item.group | default(file_group), item.passphrase | default('')
      ] | join('|') }}
      {% endfor %}
    stdin_add_newline: false
  register: judged
  changed_when: false

# They are OpenSSL's: the digests of the public keys that it printed.
- name: Keep the key IDs
  ansible.builtin.set_fact:
    key_ids: "{{ dict(keyops_keys | map(attribute='key') | zip(judged.stdout_lines)) }}"

- name: Find the receipts
  ansible.builtin.find:
    paths: "{{ keyops_state_dir | default('/var/lib/keyops') }}"
    recurse: true
    file_type: any
  register: state_files

- name: Read them
  ansible.builtin.slurp:
    path: "{{ item.path }}"
  loop: "{{ state_files.files | selectattr('path', 'search', '/receipts/[0-9a-f]{64}[.]json$') }}"
  loop_control:
    label: "{{ item.path }}"
  register: read_receipts

- name: Keep them for the event log
  ansible.builtin.set_fact:
    receipts: "{{ read_receipts.results | map(attribute='content') | map('b64decode') | map('from_json') }}"

- name: Look up what the vault has of this host
  keyops.lifecycle.key_archive_info:
    vault: "{{ auditors_vault }}"
  register: archive

- name: Exactly the keys that may be archived must be, and their receipts must say so
  ansible.builtin.assert:
    that:
      - key_ids | length == keyops_keys | length
      - archived_ids | difference(recorded | map(attribute='key_id')) == []
      - archived_ids | difference(receipts | map(attribute='key_id')) == []
      - other_ids | intersect(archive.results | map(attribute='key_id')) == []
      - other_ids | intersect(receipts | map(attribute='key_id')) == []
      - recorded | map(attribute='key_owner') | unique == [keyops_key_owner | default(inventory_hostname)]
      - recorded | map(attribute='frozen') | unique == [false]
      - recorded | map(attribute='problems') | flatten == []
      - state_files.files | selectattr('isdir') | map(attribute='mode') | unique == ['0700']
      - state_files.files | selectattr('isreg') | map(attribute='mode') | unique == ['0600']
      # No one-time key stays behind. Which keys were replaced is noted, and so is the issuer of a certificate.
      - state_files.files | selectattr('isreg') | rejectattr('path', 'search', lasting_files) | length == 0
    fail_msg: "{{ {'ids': key_ids, 'recorded': recorded, 'receipts': receipts, 'files': state_files.files | map(attribute='path')} | to_nice_yaml }}"
    quiet: true
  vars:
    lasting_files: /((receipts|certificates)/[0-9a-f]{64}|(replaced|served)/[0-9a-f]{32})[.]json$
    to_archive: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') | map(attribute='key') }}"
    archived_ids: "{{ to_archive | map('extract', key_ids) }}"
    other_ids: "{{ key_ids.values() | difference(archived_ids) }}"
    recorded: >-
      {{ archive.results | selectattr('host', 'eq', inventory_hostname) | selectattr('place', 'in', to_archive)
         | selectattr('key_id', 'in', key_ids.values()) }}

- name: Open what was encrypted to the keys before they were lost
  ansible.builtin.command:
    argv:
      - bash
      - -c
      - "{{ lookup('ansible.builtin.file', shared_folder ~ '/decrypt.sh') }}"
      - decrypt
      - "{{ keys_folder }}"
      - "{{ messages | join(' ') }}"
      - "{{ agreements | join(' ') }}"
    stdin: "{{ passphrase }}\n{{ lookup('ansible.builtin.file', scenario_folder ~ '/messages') }}"
  changed_when: false
  when: inventory_hostname in groups['story']
