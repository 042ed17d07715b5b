---
- name: Run the case as the case worker does
  hosts: story
  gather_facts: false
  tasks:
    # A process of its own; its output is kept, to be searched for keys.
    - name: Run the playbook
      ansible.builtin.command:
        argv: "{{ ['ansible-playbook'] + inventories + ['keyops.lifecycle.recover_data', '-e', 'keyops_host=' ~ inventory_hostname] + more | default([]) }}"
      vars:
        inventories: "{{ ansible_inventory_sources | map('regex_replace', '^', '--inventory=') }}"
      register: case_run
      changed_when: true
      failed_when: says not in case_run.stdout ~ case_run.stderr or expected not in case_run.stdout
      delegate_to: localhost
      become: false

    - name: Keep what it said
      ansible.builtin.copy:
        content: "{{ case_run.stdout }}{{ case_run.stderr }}"
        dest: "{{ scenario_folder }}/said/{{ lookup('ansible.builtin.pipe', 'date +%s%N') }}"
        mode: "0600"
      delegate_to: localhost
      become: false

    - name: Note the request ID as it is read out to the agents
      ansible.builtin.set_fact:
        keyops_request:
          request_id: "{{ read_out[0] }}"
      vars:
        read_out: "{{ case_run.stdout | regex_findall('Request ID: ([0-9a-f]{64})') }}"
      when: read_out | length > 0
