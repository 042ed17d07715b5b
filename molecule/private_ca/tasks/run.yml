---
# One run of the operator, in a process of its own.
#   command:        the playbook and its arguments; it is the collection's unless collection_prefix is empty
#   root_link:      up or down
#   intermediates:  those that the inventory declares; it also declares and trusts their roots
#   issuer:         the intermediate in keyops_issuer
- name: Set the link of the root's host {{ root_link }}
  ansible.builtin.command:
    argv: ["{{ project_folder }}/tests/fleet/link", host4, "{{ root_link }}"]
  changed_when: true

- name: Declare {{ intermediates | join(' and ') }}
  ansible.builtin.template:
    src: inventory.yml.j2
    dest: "{{ work_folder }}/inventory.yml"
    mode: "0600"

- name: Run {{ command }}
  ansible.builtin.command:
    cmd: ansible-playbook -i inventory.yml {{ collection_prefix | default('keyops.lifecycle.') }}{{ command }}
    chdir: "{{ work_folder }}"
  environment:
    PWD: "{{ work_folder }}"
    XDG_STATE_HOME: "{{ work_folder }}/state"
  register: run
  changed_when: true
