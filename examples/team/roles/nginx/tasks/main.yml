---
- name: Start the web server
  ansible.builtin.service:
    name: "{{ item }}"
    state: started
  loop: "{{ nginx_services }}"
