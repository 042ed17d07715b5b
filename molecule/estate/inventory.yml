---
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    work_folder: "{{ scenario_folder }}/work"
    # Next to the fleet's inventory, so that the steps after converge read the reviewed file as a user's runs would.
    host_vars_folder: "{{ project_folder }}/.build/fleet-estate/host_vars"
    services:
      - {name: nginx, port: 443, key: /etc/nginx/tls/www.key, action: reload, names: [www.example.com, shop.example.com]}
      - {name: haproxy, port: 444, key: /etc/haproxy/certs/lb.pem, action: reload, names: [lb.example.com]}
      - {name: tomcat10, port: 8443, key: /etc/tomcat10/app.p12, action: restart, names: [app.example.com]}
    client:
      - "{{ ansible_playbook_python }}"
      - "{{ project_folder }}/molecule/estate/client.py"
      - "{{ work_folder }}"
      - "{{ hostvars.host1.ansible_host }}"
      - "{{ services | to_json }}"
    # Content, inode, mode, owner and modification time of the files that the company had.
    snapshot: >-
      cd /etc && for file in nginx/tls/www.key nginx/tls/www.csr nginx/tls/*.pem haproxy/certs/*.pem tomcat10/app.p12;
      do sha256sum $file && stat -c '%i %a %U:%G %y' $file || exit 1; done
  children:
    fleet:
      vars:
        ansible_become: true
        keyops_strict: true
        keyops_settling_time: 0.1
        keyops_vault:
          path: "{{ work_folder }}/vault/vault.db"
          create: true
        keyops_issuer:
          authority:
            key: "{{ work_folder }}/ca/issuing.key"
            certificate: "{{ work_folder }}/ca/chain.pem"
        keyops_adopt_dir: "{{ work_folder }}/adopt"
        keyops_audit_dir: "{{ work_folder }}/audit"
        keyops_audit_weak_keys: "off"
    controller:
      vars:
        ansible_connection: local
        # Discovery may find another Python first; and modules on this machine must not write to the home directory.
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_remote_tmp: "{{ scenario_folder }}/tmp"
      hosts:
        localhost:
