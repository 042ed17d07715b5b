---
# Tasks for a person's machine: types a command there. It runs in a process of its own, which knows nothing of this inventory.
- name: "Run the playbook {{ typed[0] }}"
  ansible.builtin.command:
    argv: "{{ ['ansible-playbook', 'keyops.lifecycle.' ~ typed[0], '-i', 'inventory.yml'] + typed[1:] }}"
    chdir: "{{ agency_folder }}"
  environment:
    PWD: "{{ agency_folder }}"  # as a shell sets it
  register: said
  changed_when: true
  failed_when: said.rc != 0 or said.stdout is not search('changed=[1-9]')
