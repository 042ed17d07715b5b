---
- name: Read the data of host1 on host2, with Debian's tools only
  hosts: host2
  gather_facts: false
  tasks:
    - name: Decrypt a copy of the volume, and read a file in it
      ansible.builtin.shell:
        cmd: |
          set -eu
          test "$(stat -c %a /run/disk.key)" = 600
          cp volume.img plain.img
          cryptsetup reencrypt -q --decrypt --header plain.header --force-offline-reencrypt --key-file /run/disk.key plain.img >&2
          debugfs -R 'cat ledger.txt' plain.img
        chdir: /srv
      register: from_volume
      changed_when: true
      failed_when: from_volume.stdout != ledger

    - name: Decrypt the backup
      ansible.builtin.command:
        argv: [age, --decrypt, --identity, /run/keys.txt, /srv/backup.age]
      register: from_backup
      changed_when: false
      failed_when: from_backup.stdout != ledger

- name: Return the volume to the rebuilt host
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Check that systemd knows the slot as a recovery key
      ansible.builtin.command:
        argv: [systemd-cryptenroll, "{{ work_folder }}/volume.img"]
      register: slots
      changed_when: false
      failed_when: slots.stdout.split() != ['SLOT', 'TYPE', '0', 'password', '1', 'recovery']

    - name: Add a new passphrase with the disk key, and move the volume
      ansible.builtin.shell:
        cmd: |
          set -eu
          printf %s "$(openssl rand -hex 16)" >passphrase
          {{ ssh }} host2 sudo cryptsetup luksAddKey -q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 \
              --key-file /run/disk.key /srv/volume.img - <passphrase
          {{ ssh }} host2 sudo cat /srv/volume.img >volume.img
          {{ ssh }} host1 sudo dd of=/srv/volume.img bs=1M <volume.img
        chdir: "{{ work_folder }}"
      changed_when: true

- name: Replace the released disk key, as the archiver
  hosts: host1
  gather_facts: false
  vars:
    keyops_keys: []  # the age identity has moved to host2
  pre_tasks:
    - name: Connect to the rebuilt host
      ansible.builtin.meta: reset_connection
  roles:
    - role: keyops.lifecycle.prepare
    - role: keyops.lifecycle.rotate

- name: Verify the replacement
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Check that the new passphrase opens the volume, and the released key does not
      ansible.builtin.shell:
        cmd: |
          set -eu
          {{ ssh }} host1 sudo cat /srv/volume.img >volume.img
          cryptsetup open --test-passphrase --key-file passphrase volume.img
          {{ ssh }} host2 sudo dd of=/srv/volume.img bs=1M <volume.img
          status=0
          {{ ssh }} host2 sudo cryptsetup open --test-passphrase --key-file /run/disk.key /srv/volume.img || status=$?
          test "$status" = 2  # no slot has this key
        chdir: "{{ work_folder }}"
      changed_when: true

    - name: Check that both passphrases have kept their slots, and that there is one new recovery key
      ansible.builtin.command:
        argv: [systemd-cryptenroll, "{{ work_folder }}/volume.img"]
      register: slots
      changed_when: false
      failed_when: slots.stdout.split() != ['SLOT', 'TYPE', '0', 'password', '2', 'password', '3', 'recovery']

- name: Check as the auditor that all keys are recoverable
  ansible.builtin.import_playbook: keyops.lifecycle.status
