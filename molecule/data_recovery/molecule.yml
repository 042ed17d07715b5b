---
# The departed owner's case on real SSH hosts: 1,000 mails under three generations of keys, on another host than the owner's.
# Needs root on this machine. Run it through `make molecule SCENARIO=data_recovery`, or one step of it with
# `tests/tools/with-env molecule converge -s data_recovery`.
platforms:
  - name: host1
  - name: host2
ansible:
  env:
    KEYOPS_FLEET: data
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/inventory.yml
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-data/inventory.yml
  cfg:
    defaults:
      host_key_checking: true
      callback_result_format: yaml
      display_skipped_hosts: false
      pipelining: true
scenario:
  test_sequence:
    - destroy
    - create
    - prepare
    - converge
    - side_effect
    - verify
    - destroy
