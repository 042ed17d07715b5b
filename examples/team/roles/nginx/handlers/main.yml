---
- name: Reload the web server
  ansible.builtin.service:
    name: "{{ item }}"
    state: reloaded
  loop: "{{ nginx_services }}"
