---
# An inventory whose runs pack and compile the modules before the machine boots (see ./run).
all:
  hosts:
    warm-up:
      ansible_connection: local
      ansible_python_interpreter: /usr/bin/python3
      ansible_pipelining: true
      keyops_state_dir: /srv/warm-up/state
      keyops_keys:
        - key: /srv/warm-up/keys/throwaway.key
          usage: authentication
          algorithm: "{{ algorithm }}"
