---
minor_changes:
  - "provision role - one run creates a root, its intermediates and the fleet's certificates, because items with ``purpose: ca`` are certified first."
  - "certify and provision roles - keys that get no certificate for the same reason share one error."
