---
# The role website is not in this play. As in production, the inventory's line supplies its keys.
- name: Lose and recover the archived key
  hosts: all
  gather_facts: false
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

    - name: Let the agents approve
      ansible.builtin.include_role:
        name: keyops.lifecycle.testing
        tasks_from: approve.yml

    - name: Recover the key, or fail
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
