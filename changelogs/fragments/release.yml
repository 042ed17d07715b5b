---
release_summary: >-
  The playbook ``people`` gives everyone on a staff list their mail keys, and follows renewals, new names, lost devices and departures.
  The release also adds an issuer for AD CS, requests that wait for a CA's approval, and shorter output, and runs over SSH take less time.
  To upgrade from 1.3.0, run ``vault`` (for a vault server) and then ``provision``.
