---
- name: Lose and recover a key
  hosts: mail1
  gather_facts: false
  roles: [keyops.lifecycle.testing]
  tasks:
    - name: Encrypt a message to the key
      ansible.builtin.command:
        cmd: openssl cms -encrypt -aes-256-cbc -binary -out message.p7m mail.pem
        chdir: "{{ keys_folder }}"
        stdin: "{{ message }}"
      changed_when: true

    - name: Lose the key
      ansible.builtin.file:
        path: "{{ keys_folder }}/mail.key"
        state: absent

    - name: Request the key
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery

    - name: Let the agents approve
      ansible.builtin.include_role:
        name: keyops.lifecycle.testing
        tasks_from: approve.yml

    - name: Recover the key
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
