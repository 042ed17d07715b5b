---
- name: In the second year, rotate
  ansible.builtin.import_playbook: rotate.yml

- name: In the third year, Ben leaves
  ansible.builtin.import_playbook: change.yml
  vars: {leaving: ben, joining: dora}

- name: In the fourth year, rotate again
  ansible.builtin.import_playbook: rotate.yml

- name: Then retire the host
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Remove all that it has
      ansible.builtin.file:
        path: "{{ scenario_folder }}/hosts/mail1"
        state: absent

- name: In the sixth year, Anna and her keys are lost
  ansible.builtin.import_playbook: change.yml
  vars: {leaving: anna, is_lost: true, joining: emil}

- name: In the eighth year, the last of the first generation leaves
  ansible.builtin.import_playbook: change.yml
  vars: {leaving: cleo, joining: fritz}

- name: In the ninth year, the second generation begins to leave
  ansible.builtin.import_playbook: change.yml
  vars: {leaving: dora, joining: gina}

- name: In the tenth year, the office gets a fourth agent
  ansible.builtin.import_playbook: change.yml
  vars: {joining: hans}
