---
bugfixes:
  - disk_keys - enrols LUKS volumes if the host or the controller is in FIPS mode. Such a key is archived with P-256, and
    earlier releases cannot recover it. Existing disk keys stay valid, and can be recovered in FIPS mode too.
  - recovery_request, key_recovery - a host in FIPS mode recovers keys into a token whose RSA-OAEP has only SHA-1.
