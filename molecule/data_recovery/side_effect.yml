---
- name: Take the owner's mail and files to the recovery host
  hosts: story
  gather_facts: false
  tasks:
    - name: Pack them
      ansible.builtin.command:
        argv: [tar, -C, "{{ scenario_folder }}/evidence", -czf, "{{ scenario_folder }}/evidence.tar.gz", mail, files, volume.ntfs]
        creates: "{{ scenario_folder }}/evidence.tar.gz"
      delegate_to: localhost
      become: false

    - name: Make their folder
      ansible.builtin.file:
        path: /srv/evidence
        state: directory
        mode: "0700"

    - name: Unpack them
      ansible.builtin.unarchive:
        src: "{{ scenario_folder }}/evidence.tar.gz"
        dest: /srv/evidence
        owner: root
        group: root

- name: Lose the owner's machine
  hosts: owners_machine
  gather_facts: false
  tasks:
    - name: Put a new disk into it
      ansible.builtin.command:
        argv:
          - "{{ project_folder }}/tests/fleet/reset"
          - "{{ inventory_hostname }}"
      changed_when: true
      delegate_to: localhost

- name: Predict what the first run does
  ansible.builtin.import_playbook: run_case.yml
  vars:
    more: [--check]
    expected: changed=1
    says: "(none in check mode)"

- name: Ask
  ansible.builtin.import_playbook: run_case.yml
  vars:
    expected: changed=1
    says: "Run this again when they have approved."

- name: See that nothing happens before the agents have approved
  ansible.builtin.import_playbook: run_case.yml
  vars:
    expected: failed=1
    says: QuorumNotReached

- name: Let two agents approve
  ansible.builtin.import_playbook: ../shared/approve.yml
  vars:
    approving: agent1:agent3

- name: Predict what comes out
  ansible.builtin.import_playbook: run_case.yml
  vars:
    more: [--check]
    expected: changed=1
    says: "changed: [host2]"

- name: Recover the data
  ansible.builtin.import_playbook: run_case.yml
  vars:
    more: [-vvvv]
    expected: changed=1
    says: "agent1, agent3"

- name: Recover it once more
  ansible.builtin.import_playbook: run_case.yml
  vars:
    expected: changed=0
    says: "agent1, agent3"
