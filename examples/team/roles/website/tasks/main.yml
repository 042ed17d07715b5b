---
- name: Generate, archive and certify the keys
  ansible.builtin.include_role:
    name: keyops.lifecycle.provision
  vars:
    keyops_keys: "{{ website_keyops_keys }}"

- name: Configure the site
  ansible.builtin.template:
    src: website.conf.j2
    dest: "{{ website_config }}"
    mode: "0644"
  notify: Reload the web server
