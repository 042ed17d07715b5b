---
# The inventory of late_failure.sh. The key is provisioned before the machine boots (see ./run).
all:
  hosts:
    web:
      ansible_connection: local
      ansible_python_interpreter: /usr/bin/python3
      ansible_pipelining: true
      keyops_strict: true
      keyops_keys:
        - key: /srv/app/app.key
          usage: authentication
          algorithm: "{{ algorithm }}"
          restart: [app]
