---
host_folder: "{{ scenario_folder }}/hosts/{{ inventory_hostname }}"
keys_folder: "{{ host_folder }}/keys"
folders_to_watch: ["{{ host_folder }}"]
passphrase: "{{ lookup('ansible.builtin.password', scenario_folder ~ '/secrets/' ~ inventory_hostname, length=24) }}"

keyops_state_dir: "{{ host_folder }}/state"
keyops_policy:
  extends: default
  name: molecule
  usages:
    certificate_signing:
      deprecated_algorithms: null
    key_agreement:
      archive: allowed
    key_transport:
      deprecated_algorithms: null
      allowed_recovery_groups: [security-office, escrow]
keyops_recovery_groups:
  - name: security-office
    threshold: 2
    agents: "{{ agent_1_and_2 + [agent_3] }}"
keyops_requester_key: "{{ keys_folder }}/signature.key"
keyops_requester_certificate: "{{ keys_folder }}/signature.pem"

# What each agent handed over.
agent_1_and_2:
  - "{{ lookup('ansible.builtin.file', scenario_folder ~ '/agents/agent1/agent.yml') | from_yaml }}"
  - "{{ lookup('ansible.builtin.file', scenario_folder ~ '/agents/agent2/agent.yml') | from_yaml }}"
agent_3: "{{ lookup('ansible.builtin.file', scenario_folder ~ '/agents/agent3/agent.yml') | from_yaml }}"
