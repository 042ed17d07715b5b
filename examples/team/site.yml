---
- name: Set up the websites
  hosts: web
  gather_subset: [min]
  roles:
    - role: website
      website_name: "{{ inventory_hostname }}.example.com"
