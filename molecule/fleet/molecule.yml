---
# The main job on three SSH hosts with a vault of three OpenBao servers, each duty with its own credential. Needs root.
# Run it through `make molecule SCENARIO=fleet`, or one step with `tests/tools/with-env molecule converge -s fleet`.
platforms:
  - name: host1
  - name: host2
  - name: host3
ansible:
  env:
    KEYOPS_FLEET: molecule
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-molecule/inventory.yml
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
    - converge
    - side_effect
    - verify
    - destroy
