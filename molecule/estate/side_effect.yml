---
- name: Record the files
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Take a snapshot
      ansible.builtin.command:
        argv: [sh, -c, "{{ snapshot }}"]
        expand_argument_vars: false
      register: before
      changed_when: false

- name: Provision
  ansible.builtin.import_playbook: keyops.lifecycle.provision

- name: Compare the files
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Check that no key and no certificate has changed
      ansible.builtin.command:
        argv: [sh, -c, "{{ snapshot }}"]
        expand_argument_vars: false
      register: after
      changed_when: false
      failed_when: after.rc != 0 or after.stdout != before.stdout

    # A key counts as due if it is older than this, to the second.
    - name: Choose the time before which all keys are rotated
      ansible.builtin.set_fact:
        keyops_rotate_before: "{{ '%Y-%m-%dT%H:%M:%SZ' | strftime(now().timestamp() + 1, utc=true) }}"

- name: Audit, and accept no finding at all
  ansible.builtin.import_playbook: keyops.lifecycle.audit
  vars:
    keyops_audit_fail_at: info

- name: Rotate
  ansible.builtin.import_playbook: keyops.lifecycle.rotate
