---
# The steps of docs/how-to/run-a-ca.md, with real handshakes, GnuTLS and Java after every run. Needs root on this machine.
# Run it through `make molecule SCENARIO=private_ca`, or one step of it with `tests/tools/with-env molecule converge -s private_ca`.
platforms:
  - name: host1
  - name: host2
  - name: host3
  - name: host4
ansible:
  env:
    KEYOPS_FLEET: ca
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-ca/inventory.yml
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
