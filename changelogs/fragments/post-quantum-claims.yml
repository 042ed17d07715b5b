---
bugfixes:
  - audit - KL036 and the manual no longer claim that the post-quantum layer protects an archived RSA, EC or X25519 key. It protects ML-KEM keys and
    disk keys.
minor_changes:
  - all modules - a task fails with ``AnsibleNotKnown`` if a release of ansible-core would write the module to the host's disk.
