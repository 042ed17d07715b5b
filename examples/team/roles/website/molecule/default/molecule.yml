---
# Run molecule test in roles/website. The host is a directory on this machine, so the test needs no root and no nginx.
role_name_check: 1  # the role is not published, so it has no namespace
driver:
  options:
    managed: false
platforms:
  - name: web1
provisioner:
  env:
    ANSIBLE_ROLES_PATH: ${MOLECULE_PROJECT_DIRECTORY}/..
  inventory:
    host_vars:
      web1:
        ansible_connection: local
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        keyops_testing_ca: true
        website_key_dir: ${MOLECULE_EPHEMERAL_DIRECTORY}/web1
        website_config: ${MOLECULE_EPHEMERAL_DIRECTORY}/website.conf
        website_account: "{{ ansible_facts.user_id }}"
        website_verify: null
        nginx_services: []
