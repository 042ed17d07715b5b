---
# As a schedule runs them, in processes of their own: each names the loss, and none makes another key in its place.
- name: Go on as if nothing were lost
  hosts: story
  gather_facts: false
  vars:
    inventories: "{{ ansible_inventory_sources | map('regex_replace', '^', '--inventory=') }}"
    lost: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') | map(attribute='key') }}"
    audited:
      keyops_hosts: story
      keyops_audit_paths: ["{{ keys_folder }}"]
      keyops_audit_dir: "{{ scenario_folder }}/audit-of-loss"
      keyops_audit_fail_at: critical
  tasks:
    - name: Run the scheduled playbooks
      ansible.builtin.command:
        argv: "{{ ['ansible-playbook'] + inventories + ['keyops.lifecycle.' ~ item, '-e', audited | to_json] }}"
      loop: [provision, archive, rotate, audit]
      register: scheduled
      changed_when: true
      failed_when: scheduled.rc == 0

    - name: Each must name every lost key
      ansible.builtin.assert:
        that: lost | reject('in', item.stdout ~ item.stderr) | length == 0
        fail_msg: "{{ item.stdout }}"
        quiet: true
      loop: "{{ scheduled.results[:3] }}"
      loop_control:
        label: "{{ item.item }}"

    - name: The audit must call each of them critical
      ansible.builtin.assert:
        that: audit.findings | selectattr('id', 'eq', 'KL031') | map(attribute='place') | sort == lost | sort
        quiet: true
      vars:
        audit: "{{ lookup('ansible.builtin.file', scenario_folder ~ '/audit-of-loss/audit.json') | from_json }}"

    - name: Look for keys in their places
      ansible.builtin.stat:
        path: "{{ item }}"
      loop: "{{ lost }}"
      register: places

    - name: Nothing may have been made there
      ansible.builtin.assert:
        that: places.results | map(attribute='stat.exists') | unique == [false]
        quiet: true

    - name: Type the command that the provisioning printed
      ansible.builtin.command:
        argv: [sh, -c, "{{ scheduled.results[0].stderr | regex_search('ansible-playbook .*keyops_request_places=\\S*') }}"]
      register: asked
      changed_when: true
