---
- name: Set up the host as it was before the collection
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Generate a CA, keys and certificates
      ansible.builtin.command:
        argv: [bash, "{{ playbook_dir }}/generate.sh", "{{ work_folder }}"]
        creates: "{{ work_folder }}/etc.tar"
      delegate_to: localhost
      vars:
        ansible_become: false

    - name: Install and start the servers
      ansible.builtin.command:
        argv: [bash, -c, "{{ lookup('ansible.builtin.file', 'install.sh') }}"]
        stdin: "{{ lookup('ansible.builtin.pipe', 'base64 ' ~ (work_folder ~ '/etc.tar') | quote) }}"
        expand_argument_vars: false
        creates: /etc/init.d/tomcat10

    - name: Check that clients see the original certificates
      ansible.builtin.command:
        argv: "{{ client + ['original'] }}"
      changed_when: false
      delegate_to: localhost
      vars:
        ansible_become: false
