---
minor_changes:
  - >-
    signed_certificates - the CA records what it issues and writes a CRL, by default in ``ca-records`` in the directory of its certificate. Back that
    directory up. Certificates can name ``crl_url``, ``ca_issuers_url`` and ``ocsp_url``. The new module ``revoked_certificates`` revokes, and refreshes
    the CRL.
bugfixes:
  - signed_certificates - the validity period is exactly ``days``; backdating made it an hour longer.
