---
# With a SQLite vault, the letter is a file and the reply goes to the inbox. A vault server passes both.
- name: Approve on the agent's own machine
  hosts: "{{ approving | default('agents') }}"
  gather_facts: false
  environment: "{{ card_environment | default({}) }}"
  vars:
    answer: ["{{ playbook_dir }}/../../tests/tools/keyops-agent", answer, --dir, "{{ agent_folder }}"]
    has_server: "{{ keyops_vault.backend != 'sqlite' }}"
    letters: "{{ keyops_vault.path | dirname }}/letters"
    letter: >-
      {{ [waiting.stdout[:12]] if has_server
         else query('ansible.builtin.fileglob', letters ~ '/outbox/' ~ inventory_hostname ~ '-approve-*') + ['--output', letters ~ '/inbox'] }}
    request_id: "{{ hostvars[groups['story'] | first].keyops_request.request_id }}"
    secret: "{{ card_pin if card_pin is defined else lookup('ansible.builtin.file', agent_folder ~ '/passphrase') }}"
  tasks:
    - name: Find the letter on the vault server
      when: has_server
      block:
        - name: Save the agent's login
          ansible.builtin.copy:
            content: "{{ {'keyops_vault': keyops_vault} | to_nice_yaml }}"
            dest: "{{ agent_folder }}/vault.yml"
            mode: "0600"
          no_log: true

        - name: List the letters
          ansible.builtin.command:
            argv: "{{ answer }}"
          register: waiting
          changed_when: false

    - name: Try to approve with the code of another request
      ansible.builtin.command:
        argv: "{{ answer + letter }}"
        stdin: "{{ ('0' * 64) | keyops.lifecycle.code }}\n{{ secret }}"
      register: mistaken
      changed_when: false
      failed_when: mistaken.rc != 1 or 'does not match the code' not in mistaken.stderr

    - name: Approve
      ansible.builtin.command:
        argv: "{{ answer + letter }}"
        stdin: "{{ request_id | keyops.lifecycle.code }}\n{{ secret }}"
      changed_when: true
