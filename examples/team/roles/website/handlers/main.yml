---
- name: Reload the web server
  ansible.builtin.service:
    name: "{{ item }}"
    state: reloaded
  loop: "{{ website_services }}"
