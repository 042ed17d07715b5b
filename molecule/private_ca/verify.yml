---
- name: Verify the daily runs under the new, offline root
  hosts: localhost
  gather_facts: false
  vars:
    root_link: down
    intermediates: [issuing3]
    issuer: issuing3
    copy_is: untrusted
  tasks:
    - name: Rotate
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: rotate

    - name: Check that nothing was left to change
      ansible.builtin.assert:
        that: run.stdout is not search('changed=[1-9]')
        fail_msg: "{{ run.stdout }}"
        quiet: true

    - name: Audit
      ansible.builtin.import_tasks: tasks/step.yml
      vars:
        command: audit

# nginx reports only a chain's last error, the missing CRL, whether or not it trusts the root.
- name: Verify that the first root is dropped
  hosts: web
  gather_facts: false
  tasks:
    - name: Check that the members trust only the second root
      ansible.builtin.command:
        argv: [openssl, storeutl, -noout, -text, -certs, /etc/nginx/tls/roots.pem]
      register: roots
      changed_when: false
      failed_when: "roots.stdout | regex_findall('Subject: CN ?= ?(.*)') != ['Example root2']"
