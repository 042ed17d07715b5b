---
minor_changes:
  - key_certificate - each row of ``results`` has ``error``, and each row of ``waiting`` has ``issued_path``.
  - key_certificate - with the new option ``rotation_dir`` of an item, the response of an issuer with ``tasks`` is written to that directory, and not next
    to the certificate, where a service such as haproxy would load it.
  - key_certificate - ``renew_days`` renews a certificate with a lifetime of less than ten days halfway, instead of in its last third.
bugfixes:
  - key_certificate, role certify - a problem with one key's CSR, files or issuer no longer keeps the other keys from getting their certificates. The task
    fails at the end, and names each key.
  - key_certificate - no certificate is ordered if its file cannot be written or the issuer is known to be unusable; check mode reports both. A certificate
    whose installation fails is kept and installed by the next run, instead of being ordered again.
  - key_certificate - a certificate file keeps its chain if the CA returns only the leaf and the old chain verifies it.
