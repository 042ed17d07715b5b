---
# A host with a LUKS volume and age backups is lost, and a quorum recovers both keys to another host. Needs root.
# Run it through `make molecule SCENARIO=luks_and_age`. The vault is OpenBao, or SQLite with KEYOPS_TEST_BACKEND=sqlite.
platforms:
  - name: host1
  - name: host2
ansible:
  env:
    KEYOPS_FLEET: luks
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-luks/inventory.yml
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
    - converge
    - side_effect
    - verify
    - destroy
