---
# Two hosts share one SoftHSM directory, as they would share a network HSM. nginx and Java are configured from the how-to page.
- name: Set up the cluster
  hosts: cluster
  gather_facts: false
  vars:
    page: "{{ lookup('ansible.builtin.file', project_folder ~ '/docs/how-to/use-an-hsm.md') }}"
    blocks: "{{ dict(page | regex_findall('(?s)```(\\w+)\\n(.*?)```')) }}"
  tasks:
    - name: Set up the controller as the CA and as a client of the token
      delegate_to: localhost
      run_once: true  # noqa: run-once[task]
      vars:
        ansible_become: false
      block:
        - name: Write the configurations of SoftHSM and Java
          ansible.builtin.copy:
            content: "{{ item.value }}"
            dest: "{{ cluster_folder }}/{{ item.key }}"
            mode: "0600"
          loop: "{{ files | dict2items }}"
          vars:
            files:
              softhsm2.conf: "directories.tokendir = {{ shared_tokens }}\nlog.level = ERROR\n"
              java.cfg: "{{ blocks.properties }}"

        - name: Create the CA
          ansible.builtin.command:
            cmd: >-
              openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout ca.key -out ca.pem -days 900
              -subj /CN=CA -addext keyUsage=critical,keyCertSign,cRLSign
            chdir: "{{ cluster_folder }}"
            creates: ca.pem

    - name: Install nginx with libp11
      ansible.builtin.command:
        argv: [bash, -c, "{{ lookup('ansible.builtin.file', 'install.sh') }}"]
        expand_argument_vars: false
        creates: /etc/nginx/openssl.cnf
      environment:
        SERVER: "{{ blocks.nginx }}"
        ENGINE: "{{ blocks.ini | replace('USER_PIN', ops_pin) }}"

- name: Provision both hosts in parallel, from an empty directory
  ansible.builtin.import_playbook: keyops.lifecycle.provision
  vars:
    keyops_hosts: cluster

- name: Serve the first key
  hosts: cluster
  gather_facts: false
  tasks:
    - name: Start nginx
      ansible.builtin.service:
        name: nginx
        state: started
      throttle: 1

    - name: Observe the cluster
      ansible.builtin.import_tasks: observe.yml

    - name: Remember the first key
      ansible.builtin.set_fact:
        first_key: "{{ served_key }}"

- name: Rotate it
  ansible.builtin.import_playbook: keyops.lifecycle.rotate
  vars:
    keyops_hosts: cluster
    keyops_rotate_key_ids: ["{{ first_key }}"]

- name: Serve the second key
  hosts: cluster
  gather_facts: false
  tasks:
    - name: Observe the cluster
      ansible.builtin.import_tasks: observe.yml

    - name: Sign with Java
      ansible.builtin.command:
        argv: [bash, "{{ playbook_dir }}/client.sh", "{{ cluster_folder }}", java]
      environment:
        PIN: "{{ ops_pin }}"
      delegate_to: localhost
      run_once: true  # noqa: run-once[task]
      register: java
      changed_when: false
      vars:
        ansible_become: false

    - name: The key must be new, and Java must have signed with it
      ansible.builtin.assert:
        that:
          - served_key != first_key
          - java.stdout == served_key
        quiet: true

- name: Retire one host
  ansible.builtin.import_playbook: keyops.lifecycle.retire_host
  vars:
    keyops_host: web1
    keyops_reason: the cluster shrinks

- name: Serve the second key from the other host
  hosts: web2
  gather_facts: false
  tasks:
    - name: Restart nginx, so that it loads the key from the token again
      ansible.builtin.service:
        name: nginx
        state: restarted

    - name: Observe the cluster
      ansible.builtin.import_tasks: observe.yml

    - name: The key must be the same
      ansible.builtin.assert:
        that: served_key == java.stdout
        quiet: true
