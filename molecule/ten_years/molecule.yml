---
# An archive that outlives its people, on this machine and without root: three generations of agents, a host that is long
# gone, and at the end an escrow agency alone. Run it through `make molecule SCENARIO=ten_years`, or one step of it with
# `tests/tools/with-env molecule converge -s ten_years`.
platforms:
  - name: mail1
  - name: files1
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
    - converge
    - side_effect
    - verify
    - destroy
