---
- name: Set up the website with a throwaway vault and CA
  hosts: all
  gather_subset: [min]
  roles:
    - keyops.lifecycle.testing
    - role: website
      website_name: www.example.com
