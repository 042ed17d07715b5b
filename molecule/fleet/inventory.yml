---
# The hosts themselves (group `fleet`) come from tests/fleet/up; here they are reached as `ops`, who may become root.
# Here is also the vault, and who has which credential.
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    shared_folder: "{{ project_folder }}/molecule/shared"
    # Which cluster it is; the snapshot goes to another one.
    cluster_folder: "{{ scenario_folder }}/cluster"
    nodes: "{{ lookup('ansible.builtin.file', cluster_folder ~ '/cluster.json') | from_json }}"
    server:
      backend: openbao
      ca_cert: "{{ cluster_folder }}/ca.pem"
      # Any node will do, and mostly it is a standby.
      url: https://127.0.0.1:{{ nodes[1].port }}
    logins: "{{ scenario_folder }}/logins"
    keyops_vault_admin: "{{ server | combine({'token': lookup('ansible.builtin.file', cluster_folder ~ '/root-token')}) }}"
    keyops_vault: "{{ server | combine(lookup('ansible.builtin.file', logins ~ '/archiver') | from_yaml) }}"
    restorers_vault: "{{ server | combine(lookup('ansible.builtin.file', logins ~ '/restorer') | from_yaml) }}"
    auditors_vault: "{{ server | combine(lookup('ansible.builtin.file', logins ~ '/auditor') | from_yaml) }}"
    list_vault: ["{{ ansible_playbook_python }}", "{{ project_folder }}/molecule/fleet/list_server.py", "{{ cluster_folder }}"]
  children:
    # The host whose keys are rotated.
    rotated:
      hosts:
        host3:
      vars:
        # Only the rotation has an issuer. The first certificates come from openssl.
        rotation_issuer:
          tasks: "{{ project_folder }}/molecule/fleet/rotation/certify.yml"
        keyops_rotation_notify: "{{ project_folder }}/molecule/fleet/rotation/notify.yml"
    servers:
      children:
        fleet:
    # The host that loses everything.
    story:
      hosts:
        host1:
    controller:
      vars:
        ansible_connection: local
        # Discovery may find another Python first; and modules on this machine must not write to the home folder.
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_remote_tmp: "{{ scenario_folder }}/tmp"
      hosts:
        localhost:
      children:
        agents:
          vars:
            agent_folder: "{{ scenario_folder }}/agents/{{ inventory_hostname }}"
            keyops_vault: "{{ server | combine(lookup('ansible.builtin.file', logins ~ '/' ~ inventory_hostname) | from_yaml) }}"
          hosts:
            agent1:
            agent2:
              agent_options: [--algorithm, encryption, ec-p256]
            agent3:
              agent_options: [--algorithm, encryption, ec-p521, --algorithm, signing, ed25519]
