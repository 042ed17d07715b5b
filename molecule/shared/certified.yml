---
- name: See that the certificates of archived keys are in their records
  hosts: servers
  gather_facts: false
  tasks:
    - name: A certificate must be a reason for a second revision, and nothing else
      ansible.builtin.assert:
        that:
          - __keyops_archived.results | selectattr('changed') | map(attribute='key') == certified
          - __keyops_archived.results | selectattr('changed') | map(attribute='record') | difference([2]) == []
        fail_msg: "{{ __keyops_archived | to_nice_yaml }}"
        quiet: true
      vars:
        certified: "{{ keyops_keys | selectattr('request', 'defined') | keyops.lifecycle.key_options('key_archive') | map(attribute='key') }}"
