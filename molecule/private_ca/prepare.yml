---
- name: Prepare the controller
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Create the work directory
      ansible.builtin.file:
        path: "{{ work_folder }}"
        state: directory
        mode: "0700"

- name: Prepare the members
  hosts: web
  gather_facts: false
  tasks:
    - name: Install nginx
      ansible.builtin.command:
        argv: [env, DEBIAN_FRONTEND=noninteractive, apt-get, install, --yes, -qq, --no-install-recommends, nginx]
        creates: /usr/sbin/nginx
