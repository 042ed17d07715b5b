---
- name: Tell a service, which writes it down
  ansible.builtin.shell:
    cmd: cat >>/var/lib/told
    stdin: "{{ keyops_switched | to_nice_json }}"
  changed_when: true
