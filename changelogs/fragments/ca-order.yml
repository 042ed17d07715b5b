---
minor_changes:
  - "provision role - one run creates a root, its intermediates and the fleet's certificates, because items with ``purpose: ca`` are certified first."
