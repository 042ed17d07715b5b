---
# One run of people in a process of its own, after which the files and pages go to their people.
#   step:       the name of this step. A certificate, and the mail to it, are called PERSON/STEP/USAGE
#   rows:       the list
#   arguments:  further arguments of ansible-playbook
#   duties:     the vault's logins that the run has
#   status:     the run's exit status, if it is not 0
#   expected:   some of the values that `office.py observe` prints
- name: Write the list for the step {{ step }}
  ansible.builtin.copy:
    content: "{{ (['ID,Name,Email,Left'] + rows) | join('\n') }}\n"
    dest: "{{ work_folder }}/staff.csv"
    mode: "0600"

- name: Give the run the logins of {{ duties | join(' and ') }}
  ansible.builtin.template:
    src: inventory.yml.j2
    dest: "{{ work_folder }}/inventory.yml"
    mode: "0600"

- name: Run people
  ansible.builtin.command:
    cmd: ansible-playbook -i inventory.yml keyops.lifecycle.people {{ arguments | default('') }}
    chdir: "{{ work_folder }}"
  environment:
    PWD: "{{ work_folder }}"
    XDG_STATE_HOME: "{{ work_folder }}/state"
  register: run
  changed_when: true
  failed_when: run.rc != status | default(0)

- name: Hand over the files and pages, import them, sign, and read all mail
  ansible.builtin.command:
    argv: "{{ office + ['observe', step] }}"
  register: observed
  changed_when: true

- name: Check the outcome of the step {{ step }}
  ansible.builtin.assert:
    that: (observed.stdout | from_json)[item.key] == item.value
    fail_msg: "Observed: {{ (observed.stdout | from_json)[item.key] }}\n{{ run.stdout }}"
    quiet: true
  loop: "{{ expected | combine({'left_on_station': []}) | dict2items }}"
  loop_control:
    label: "{{ item.key }}"
