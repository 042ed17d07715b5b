---
minor_changes:
  - >-
    apply, provision, rotate, archive, certify - each run describes its items in the vault, below ``places/items/`` and without secrets: their files and
    format, whether the key is encrypted, their services and trust files, and the playbook that declares them. The other playbooks thereby know a key that
    only your own role declares. Run each of your plays once after the upgrade, from the project's directory. The duties' policies need no change.
