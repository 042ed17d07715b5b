---
- name: Lose the host and the passphrase
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Move the volume and the backup to host2, and erase host1 and the passphrase
      ansible.builtin.shell:
        cmd: |
          set -eu
          {{ ssh }} host1 sudo cat /srv/volume.img >volume.img
          {{ ssh }} host2 sudo dd of=/srv/volume.img bs=1M <volume.img
          {{ ssh }} host2 sudo dd of=/srv/backup.age <backup.age
          {{ project_folder | quote }}/tests/fleet/reset host1
          rm passphrase
        chdir: "{{ work_folder }}"
      changed_when: true

- name: Request the disk key
  ansible.builtin.import_playbook: keyops.lifecycle.request
  vars:
    keyops_host: host2
    keyops_reason: host1 does not boot
    keyops_request_disk: host1
    keyops_request_destination: /run/disk.key

- name: Request the age identity, and obtain the approvals
  hosts: host2
  gather_facts: false
  tasks:
    - name: Keep the ID of the first request
      ansible.builtin.set_fact:
        disk_request_id: "{{ keyops_request.request_id }}"

    - name: Look up the keys of host1
      keyops.lifecycle.key_archive_info:
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        key_owner: host1
      register: archived

    - name: Request the age identity
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
        tasks_from: request.yml
      vars:
        keyops_reason: a backup of host1 is needed
        keyops_key_owner: host1
        keyops_request_keys:
          - key_id: "{{ (archived.results | selectattr('place', 'search', 'keys.txt') | first).key_id }}"
            key: /run/keys.txt

    - name: Let two agents approve both requests
      ansible.builtin.command:
        argv: "{{ office + ['approve', disk_request_id, keyops_request.request_id] }}"
      changed_when: true
      delegate_to: localhost

    - name: Recover the age identity
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
        tasks_from: recover.yml
      vars:
        keyops_request_id: "{{ keyops_request.request_id }}"
        keyops_recover_keys:
          - key_id: "{{ keyops_request.results[0].key_id }}"
            key: /run/keys.txt

- name: Recover the disk key
  ansible.builtin.import_playbook: keyops.lifecycle.recover
  vars:
    keyops_host: host2
    keyops_request_id: "{{ disk_request_id }}"
