---
# The second half, which is the same for an agent who leaves and one who is lost.
- name: Take over
  hosts: "{{ successor | default('agents') }}"
  gather_facts: false
  tasks:
    - name: Take the shares over
      ansible.builtin.include_tasks: tasks/run.yml
      vars:
        typed: [take_over, -e, "keyops_predecessor={{ predecessor }}"]

- name: Change the recovery group
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Add the successor
      ansible.builtin.copy:
        src: "{{ hostvars[successor].agent_folder }}/agent.yml"
        dest: "{{ scenario_folder }}/office/{{ successor }}.yml"
        mode: "0600"

    - name: Remove the predecessor
      ansible.builtin.file:
        path: "{{ scenario_folder }}/office/{{ predecessor }}.yml"
        state: absent

- name: Complete it
  ansible.builtin.import_playbook: keyops.lifecycle.complete_handover
  vars:
    keyops_agent: "{{ predecessor }}"

- name: Destroy the old keys
  hosts: localhost
  gather_facts: false
  tasks:
    - name: No record may miss the successor
      ansible.builtin.assert:
        that: __keyops_completed.results | map(attribute='state') | unique == ['completed']
        fail_msg: "{{ __keyops_completed | to_nice_yaml }}"
        quiet: true

    - name: Remove all that the predecessor had
      ansible.builtin.file:
        path: "{{ scenario_folder }}/people/{{ predecessor }}"
        state: absent
