---
ansible_host: "{{ machine }}"  # a name in ssh_config
ansible_user: ops
ansible_become: true
ansible_python_interpreter: /opt/keyops/venv/bin/python3
ansible_ssh_common_args: -F "{{ project_folder }}/.build/fleet-hsm/ssh_config"

softhsm: /usr/lib/softhsm/libsofthsm2.so
cluster_folder: "{{ scenario_folder }}/cluster"
ops_pin: "{{ lookup('ansible.builtin.password', cluster_folder ~ '/pin', length=12, chars=['ascii_letters']) }}"

keyops_state_dir: /var/lib/keyops-cluster
keyops_audit_paths: [/etc/nginx]
keyops_audit_crypttab: ""
keyops_issuer:
  authority:
    key: "{{ cluster_folder }}/ca.key"
    certificate: "{{ cluster_folder }}/ca.pem"
keyops_tokens:
  - uri: "pkcs11:token=ops?module-path={{ softhsm }}"
    so_pin: "{{ lookup('ansible.builtin.password', cluster_folder ~ '/so-pin', length=12) }}"
    pin: "{{ ops_pin }}"
keyops_keys:
  - key: "pkcs11:token=ops;object=www?module-path={{ softhsm }}"
    pin: "{{ ops_pin }}"
    usage: authentication
    request: {path: /etc/keyops/www.csr, subject: CN=www.example.com, extended_key_usage: [serverAuth]}
    shared_hsm: datacentre
    certificate_on_token: true
    reload: [nginx]
    verify: {port: 443}
