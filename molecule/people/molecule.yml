---
# Five people join, get new keys, leave, return and lose devices. The station and the CA are SSH hosts, the vault is
# OpenBao, and NSS is the mail program. Needs root. Run it through `make molecule SCENARIO=people`.
platforms:
  - name: host1
  - name: host2
ansible:
  env:
    KEYOPS_FLEET: people
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/.build/fleet-people/inventory.yml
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
