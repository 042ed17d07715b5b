---
- name: Lose and recover the archived key
  hosts: all
  gather_subset: [min]
  roles:
    - keyops.lifecycle.testing
  tasks:
    - name: Lose the key
      ansible.builtin.file:
        path: "{{ website_key_dir }}/uploads.key"
        state: absent

    - name: Request the key
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
      vars:
        keyops_request_places: "{{ website_key_dir }}/uploads.key"

    - name: Let the agents approve
      ansible.builtin.include_role:
        name: keyops.lifecycle.testing
        tasks_from: approve.yml

    - name: Let the role recover the key, or fail
      ansible.builtin.include_role:
        name: website
      vars:
        website_name: www.example.com
        keyops_apply_recover: true
