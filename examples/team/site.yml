---
- name: Set up the websites
  hosts: web
  gather_facts: false
  roles:
    - website
