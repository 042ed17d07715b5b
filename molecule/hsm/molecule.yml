---
# Keys in SoftHSM2 tokens on two SSH hosts, archived from the token and recovered into a new one. Then the same machines
# share one token, from which nginx serves one key (cluster/). Needs root on this machine.
# Run it through `make molecule SCENARIO=hsm`, or one step of it with `tests/tools/with-env molecule converge -s hsm`.
platforms:
  - name: host1
  - name: host2
ansible:
  env:
    KEYOPS_FLEET: hsm
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-hsm/inventory.yml
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/inventory.yml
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
    - check  # from nothing
    - converge
    - idempotence
    - side_effect
    - verify
    - side_effect cluster/main.yml
    - destroy
