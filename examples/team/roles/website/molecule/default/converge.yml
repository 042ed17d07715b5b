---
- name: Set up the website with a throwaway vault and CA
  hosts: all
  gather_subset: [min]
  roles:
    - keyops.lifecycle.testing
  tasks:
    - name: Run the role under test
      ansible.builtin.include_role:
        name: website
      vars:
        website_name: www.example.com
