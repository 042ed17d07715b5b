---
- name: Adopt
  ansible.builtin.import_playbook: keyops.lifecycle.adopt

- name: Review
  hosts: localhost
  gather_facts: false
  vars:
    proposal: "{{ lookup('ansible.builtin.file', work_folder ~ '/adopt/host1.yml') }}"
  tasks:
    - name: Load the proposal
      ansible.builtin.include_vars:
        file: "{{ work_folder }}/adopt/host1.yml"
        name: proposed

    - name: Check that exactly the three servers' keys are adopted
      ansible.builtin.assert:
        that:
          - proposed.keyops_keys | map(attribute='key') | sort == services | map(attribute='key') | sort
          - "'# - key: \"/etc/ssh/ssh_host_ed25519_key\"' in proposal"
        quiet: true

    - name: Create host_vars
      ansible.builtin.file:
        path: "{{ host_vars_folder }}"
        state: directory
        mode: "0700"

    - name: Name each key's service, and change nothing else
      ansible.builtin.copy:
        content: |
          {% for line in proposal.splitlines() %}
          {{ line }}
          {% for service in services if line == '  - key: "%s"' % service.key %}
              {{ service.action }}: [{{ service.name }}]
          {% endfor %}
          {% endfor %}
        dest: "{{ host_vars_folder }}/host1.yml"
        mode: "0600"
