---
# The daily job runs only the tasks with the tag keys.
- name: Read the variables of the operating system
  ansible.builtin.include_vars: "{{ item }}"
  with_first_found:
    - "{{ ansible_facts.os_family }}.yml"
    - other.yml
  tags: keys

- name: Generate, archive, certify and renew the keys
  ansible.builtin.include_role:
    name: keyops.lifecycle.apply
    apply:
      tags: keys  # for the tasks of the included role
  vars:
    keyops_keys: "{{ website_keyops_keys }}"
  tags: keys

- name: Configure the site
  ansible.builtin.template:
    src: website.conf.j2
    dest: "{{ website_config }}"
    mode: "0644"
  notify: Reload the web server
