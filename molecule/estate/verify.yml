---
- name: Verify the rotation
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Check that clients see new certificates on all three servers
      ansible.builtin.command:
        argv: "{{ client + ['rotated'] }}"
      changed_when: false
      delegate_to: localhost
      vars:
        ansible_become: false

    - name: Check that haproxy would start, and that the copies of nginx's certificate are current
      ansible.builtin.shell: |
        set -e
        haproxy -c -f /etc/haproxy/haproxy.cfg
        test "$(find /etc/haproxy/certs -maxdepth 1 -type f)" = /etc/haproxy/certs/lb.pem
        cd /etc/nginx/tls
        test "$(cat cert.pem chain.pem)" = "$(cat fullchain.pem)"
      changed_when: false

- name: Audit again
  ansible.builtin.import_playbook: keyops.lifecycle.audit
  vars:
    keyops_audit_fail_at: medium
