---
# A host that already runs nginx, haproxy and Tomcat: adopt, provision, audit, rotate. Needs root on this machine.
# Run it through `make molecule SCENARIO=estate`, or one step of it with `tests/tools/with-env molecule converge -s estate`.
platforms:
  - name: host1
ansible:
  env:
    KEYOPS_FLEET: estate
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-estate/inventory.yml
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
