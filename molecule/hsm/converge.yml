---
- name: Remember what is there
  hosts: servers
  gather_facts: false
  tasks:
    - name: Look at the hosts' files
      ansible.builtin.include_tasks: ../shared/snapshot.yml
      vars:
        snapshot_name: before

- name: Prepare the hosts
  ansible.builtin.import_playbook: prepare_hosts.yml

- name: Make tokens, provision and archive
  ansible.builtin.import_playbook: keyops.lifecycle.provision
  vars:
    keyops_hosts: servers

- name: Compare what the run said with what it did
  hosts: servers
  gather_facts: false
  tasks:
    - name: Look at the hosts' files
      ansible.builtin.include_tasks: ../shared/snapshot.yml
      vars:
        snapshot_name: after

    - name: A check run must change nothing
      ansible.builtin.assert:
        that: seen[0] == seen[1]
        fail_msg: "{{ seen | to_nice_yaml }}"
        quiet: true
      vars:
        # At every login SoftHSM writes down anew what it says of the token itself.
        seen: "{{ [before, after] | map('rejectattr', 'path', 'search', '/(generation|token[.]lock|token[.]object)$') | map('list') }}"
      when: ansible_check_mode

    # The scenario's first run, or check run, finds no token; any other finds all that is wanted.
    - name: Every token and key must be made and archived once, and a check run must say so too
      ansible.builtin.assert:
        that:
          - keyops_provisioned.tokens.results | map(attribute='action') == [from_nothing | ternary('initialized', 'kept')]
          - keyops_provisioned.generated.results | map(attribute='action') | unique == [from_nothing | ternary('created', 'kept')]
          - keyops_provisioned.archived.results | map(attribute='changed') | unique == [from_nothing]
          - keyops_provisioned.archived.results | map(attribute='state') | unique == ['archived']
          - keyops_provisioned.archived.results | length == keyops_keys | keyops.lifecycle.key_options('key_archive') | length
        fail_msg: "{{ keyops_provisioned | to_nice_yaml }}"
        quiet: true
      vars:
        from_nothing: "{{ before | selectattr('path', 'search', 'token[.]object$') | length == 0 }}"
