---
all:
  vars:
    ansible_become: true  # so that all operators and the CI job use the same keys and state directory on a host
  children:
    web:
      hosts:
        web1:
          ansible_host: web1.example.com
    stations:
      hosts:
        station:
          ansible_host: station.example.com
          keyops_has_tokens: true  # prepare then creates this Python environment, with the library for smart cards
          ansible_python_interpreter: /opt/keyops/venv/bin/python3
