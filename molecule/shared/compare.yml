---
- name: Compare what the run said with what it did
  hosts: servers
  gather_facts: false
  tasks:
    - name: Look at the hosts' files
      ansible.builtin.include_tasks: snapshot.yml
      vars:
        snapshot_name: after

    - name: A check run must change nothing
      ansible.builtin.assert:
        that: before == after
        fail_msg: "{{ {'before': before, 'after': after} | to_nice_yaml }}"
        quiet: true
      when: ansible_check_mode

    # The scenario's first run, or check run, finds no key; any other finds all of them.
    - name: Every key must be made and archived once, and a check run must say so too
      ansible.builtin.assert:
        that:
          - keyops_provisioned.generated is changed == from_nothing
          - keyops_provisioned.generated.results | map(attribute='action') | unique == [from_nothing | ternary('created', 'kept')]
          - keyops_provisioned.archived is changed == from_nothing
          - keyops_provisioned.archived.results | length == to_archive | length
          - keyops_provisioned.archived.results | map(attribute='state') | unique == ['archived']
          - keyops_provisioned.archived.results | map(attribute='changed') | unique == [from_nothing]
        fail_msg: "{{ {'from_nothing': from_nothing, 'generated': keyops_provisioned.generated, 'archived': keyops_provisioned.archived} | to_nice_yaml }}"
        quiet: true
      vars:
        from_nothing: "{{ before | selectattr('path', 'search', '[.]key$') | length == 0 }}"
        to_archive: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') }}"
