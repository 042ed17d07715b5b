---
- name: Create the CA and certify the members
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Provision all hosts in one run
      ansible.builtin.import_tasks: tasks/run.yml
      vars: {command: provision, root_link: up, intermediates: [issuing], issuer: issuing}

- name: Start mutual TLS
  hosts: web
  gather_facts: false
  tasks:
    - name: Configure nginx
      ansible.builtin.template:
        src: site.conf.j2
        dest: /etc/nginx/sites-available/default
        mode: "0644"

    # From here on, only the collection reloads it.
    - name: Start nginx
      ansible.builtin.sysvinit:
        name: nginx
        state: restarted

    - name: Copy web2's key and certificate, for the client that will be revoked
      ansible.builtin.fetch:
        src: /etc/nginx/tls/peer.{{ item }}
        dest: "{{ work_folder }}/copy.{{ item }}"
        flat: true
      loop: [key, pem]
      when: inventory_hostname == 'host2'

- name: Verify mutual TLS
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Check the handshakes
      ansible.builtin.import_tasks: tasks/handshakes.yml
      vars:
        issuer: issuing
        copy_is: valid

    - name: Verify with GnuTLS and Java
      ansible.builtin.import_tasks: tasks/other_verifiers.yml
      vars:
        copy_is: valid
