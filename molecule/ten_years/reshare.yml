---
# The office gets one more agent (joining): two (helper, recipient) agree to it, and the new one proves it.
- name: Add the agent to the office
  hosts: "{{ joining | default('agents') }}"
  gather_facts: false
  tasks:
    - name: Put the agent into the recovery group
      ansible.builtin.copy:
        src: "{{ agent_folder }}/agent.yml"
        dest: "{{ scenario_folder }}/office/{{ inventory_hostname }}.yml"
        mode: "0600"

- name: Agree to it
  hosts: "{{ helper | default('agents') }}"
  gather_facts: false
  tasks:
    - name: Release the shares to the recipient
      ansible.builtin.include_tasks: tasks/run.yml
      vars: &resharing
        typed: [reshare, -e, "{{ people | to_json }}"]
        people:
          keyops_group: office
          keyops_new_threshold: 2
          keyops_new_agents: "{{ scenario_folder }}/office"
          keyops_recipient: "{{ recipient }}"
          keyops_prover: "{{ joining }}"

- name: Make the new shares
  hosts: "{{ recipient | default('agents') }}"
  gather_facts: false
  tasks:
    - name: Make them for all agents of the office
      ansible.builtin.include_tasks: tasks/run.yml
      vars: *resharing

- name: Take the new shares over
  hosts: "{{ staying | default('agents') }}"
  gather_facts: false
  tasks:
    - name: Take them over
      ansible.builtin.include_tasks: tasks/run.yml
      vars: &taking
        typed: [take_over, -e, keyops_group=office]

- name: Prove them
  hosts: "{{ joining | default('agents') }}"
  gather_facts: false
  tasks:
    - name: Take them over last
      ansible.builtin.include_tasks: tasks/run.yml
      vars: *taking

- name: Complete it
  ansible.builtin.import_playbook: keyops.lifecycle.complete_handover
  vars:
    keyops_group: office

- name: See that no key was left out
  hosts: localhost
  gather_facts: false
  tasks:
    - name: No record may have the old group
      ansible.builtin.assert:
        that: __keyops_completed.results | map(attribute='state') | unique == ['completed']
        fail_msg: "{{ __keyops_completed | to_nice_yaml }}"
        quiet: true
