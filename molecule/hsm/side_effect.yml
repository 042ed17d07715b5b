---
- name: Issue certificates
  ansible.builtin.import_playbook: ../shared/certify.yml

- name: Encrypt to the host's keys, while it has them
  hosts: story
  gather_facts: false
  tasks:
    - name: Encrypt with OpenSSL, and agree on a secret
      ansible.builtin.command:
        argv: [bash, -c, "{{ lookup('ansible.builtin.file', project_folder ~ '/molecule/hsm/encrypt.sh') }}", encrypt, "{{ keys_folder }}"]
      register: encrypted
      changed_when: true

    - name: Keep it elsewhere
      ansible.builtin.copy:
        content: "{{ encrypted.stdout }}"
        dest: "{{ scenario_folder }}/messages"
        mode: "0600"
      delegate_to: localhost

- name: Lose the token
  hosts: story
  gather_facts: false
  tasks:
    - name: Remember whose keys they were
      keyops.lifecycle.private_key_info:
        keys: "{{ keyops_keys | keyops.lifecycle.key_options('private_key_info') }}"
        tokens: "{{ keyops_tokens | map('dict2items') | map('rejectattr', 'key', 'eq', 'so_pin') | map('items2dict') }}"
        vault: null
      register: before_loss

    - name: Judge what it told of them
      ansible.builtin.assert:
        that:
          - before_loss.results | map(attribute='archivable') == [true, true, false, true, false]
          - before_loss.results[2].refusal.class == 'SigningAttributeRefused'
          - before_loss.results | map(attribute='found') | unique == [false]
        fail_msg: "{{ before_loss | to_nice_yaml }}"
        quiet: true

    - name: Wipe the token
      ansible.builtin.command:
        argv: [softhsm2-util, --delete-token, --token, ops]
      changed_when: true

    - name: Lose the key file as well
      ansible.builtin.file:
        path: "{{ keys_folder }}/old.key"
        state: absent

    - name: Make a new token, and no keys
      ansible.builtin.include_role:
        name: keyops.lifecycle.provision
      vars:
        keyops_keys: []
        keyops_audit_accepted:
          - id: missing-used-token
            place: "{{ keyops_tokens[0].uri.partition('?')[0] }}"
            reason: its keys are recovered into a new token
            expires: "{{ '%Y-%m-%d' | strftime(now().timestamp() + 2 * 86400) }}"

- name: Ask for the lost keys
  hosts: story
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ restorers_vault }}"
  tasks:
    - name: Ask for the keys of the token, and for the one of the file, into the new token
      keyops.lifecycle.recovery_request:
        key_owner: "{{ keyops_key_owner }}"
        reason: its token was wiped
        signing_key: "{{ keyops_requester_key }}"
        signing_certificate: "{{ keyops_requester_certificate }}"
        keys: "{{ lost }}"
        letters: true
      register: keyops_request

- name: Let the first agent approve, with keys in files
  ansible.builtin.import_playbook: ../shared/approve.yml
  vars:
    approving: agent1

- name: Let another agent approve, with a card
  ansible.builtin.import_playbook: ../shared/approve.yml
  vars:
    approving: agent3

- name: Recover
  hosts: story
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ restorers_vault }}"
  tasks:
    - name: Put the keys into the new token
      keyops.lifecycle.key_recovery: &recovery
        request_id: "{{ keyops_request.request_id }}"
        keys: "{{ lost }}"
        letters: true
      register: recovered

    - name: Put them there once more
      keyops.lifecycle.key_recovery: *recovery
      register: again

    - name: Every lost key must be back, by the shares of the two agents
      ansible.builtin.assert:
        that:
          - recovered.results | map(attribute='changed') | unique == [true]
          - recovered.results | map(attribute='agents') | unique == [['agent1', 'agent3']]
          - recovered.results | map(attribute='problems') | flatten == []
          - again is not changed
        fail_msg: "{{ [recovered, again] | to_nice_yaml }}"
        quiet: true

# Without the restorer's credential: as any later run.
- name: Provision the recovered keys once more
  hosts: story
  gather_facts: false
  tasks:
    - name: Provision
      ansible.builtin.include_role:
        name: keyops.lifecycle.provision
      vars:
        keyops_keys: "{{ hostvars[inventory_hostname].keyops_keys[:2] }}"

    - name: The keys must stay as they came back, and their archive must stand
      ansible.builtin.assert:
        that:
          - keyops_provisioned.generated is not changed
          - keyops_provisioned.generated.results | map(attribute='key_id') == before_loss.results[:2] | map(attribute='key_id')
          - keyops_provisioned.archived is not changed
          - keyops_provisioned.archived.results | map(attribute='state') | unique == ['archived']
        fail_msg: "{{ {'generated': keyops_provisioned.generated, 'archived': keyops_provisioned.archived} | to_nice_yaml }}"
        quiet: true
