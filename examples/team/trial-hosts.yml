---
# For a trial on one machine, copy this file to inventory/hosts.yml. Each host is then a directory in TRIAL_DIR.
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    trial_dir: "{{ lookup('ansible.builtin.env', 'TRIAL_DIR', default=undef(hint='Set TRIAL_DIR.')) }}"
    keyops_state_dir: "{{ trial_dir }}/{{ inventory_hostname }}-state"
    keyops_audit_paths: ["{{ key_dir }}"]
  children:
    web:
      hosts:
        web1:
          key_dir: "{{ trial_dir }}/web1"
          website_config: "{{ trial_dir }}/web1/website.conf"
          website_account: "{{ ansible_facts.user_id }}"
          website_verify: null
          nginx_services: []
    stations:
      hosts:
        station:
          key_dir: "{{ trial_dir }}/station"
          card_module: /usr/lib/softhsm/libsofthsm2.so
