---
# The main job on this machine, without root: two local hosts with a folder each, three recovery agents.
# Run it through `make molecule SCENARIO=local`, or one step of it with `tests/tools/with-env molecule converge -s local`.
platforms:
  - name: alpha
  - name: beta
ansible:
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/inventory.yml
  cfg:
    defaults:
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
    - destroy
