---
security_fixes:
  - key_archive, key_import - refuse an X25519 key that was converted from an Ed25519 key that the host or the signing register knows.
    It contains the signing secret. Run the playbook ``audit`` to find such keys among those that are already archived.
