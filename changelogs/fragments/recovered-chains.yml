---
minor_changes:
  - recover, restore_host - a restored certificate gets its chain if the host's issuer or its other certificate files have it.
