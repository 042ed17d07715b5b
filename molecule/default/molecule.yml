---
# Generate, archive, lose and recover a key on this machine. It needs no root, and no program but openssl.
# Run it with `molecule test`, or one step of it with `molecule converge`.
driver:
  options:
    managed: false
platforms:
  - name: mail1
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
    - cleanup
    - converge
    - idempotence
    - side_effect
    - verify
    - cleanup
