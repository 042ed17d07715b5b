---
# The operator's own playbook, for the inventory in templates/.
- name: Revoke the first intermediate
  hosts: root1
  gather_facts: false
  tasks:
    - name: Read the certificates of its present and its former key
      ansible.builtin.slurp:
        src: /etc/keyops/ca/{{ item }}
      delegate_to: ca1
      loop: [issuing.pem, "issuing.pem.{{ former_key_id }}"]
      register: files

    - name: Revoke them
      keyops.lifecycle.revoked_certificates:
        key: /etc/keyops/ca/root.key
        certificate: /etc/keyops/ca/root.pem
        offline: true
        certificates: "{{ files.results | map(attribute='content') | map('b64decode') | list }}"
        vault: "{{ keyops_vault }}"
