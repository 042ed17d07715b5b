---
minor_changes:
  - key_rotation_info - the new return value ``results[].needs_revocation`` reports that a successor's certificate was refused and must be revoked.
