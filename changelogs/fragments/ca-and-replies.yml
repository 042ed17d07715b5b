---
minor_changes:
  - >-
    signed_certificates - the CA records what it issues and writes a CRL, by default in ``ca-records`` in the directory of its certificate. Back that
    directory up. Certificates can name ``crl_url``, ``ca_issuers_url`` and ``ocsp_url``. The new module ``revoked_certificates`` revokes, and refreshes
    the CRL.
  - csr - the option ``challenge_password``, for SCEP and NDES. No module returns a CSR that has one.
  - >-
    key_certificate, key_rotation - a CA's reply may be PKCS#7, DER or base64, in any order and with extra certificates. A refused certificate is kept
    and not ordered again. Warnings report changed usages and extensions, and a shortened validity period.
breaking_changes:
  - key_certificate, key_rotation - a new certificate that lacks a requested extended key usage is refused. Request only what the CA issues.
  - >-
    csr - ``timeStamping`` is critical and must be the only extended key usage. Without ``subject_alt_name``, an alternative name is also derived from an
    IP address or upper-case host name as a server's common name, and from ``emailAddress`` of other subjects. These CSRs change once, and the
    certificates that this collection installed for them are reissued.
bugfixes:
  - agent_certificates, agent_post_quantum_key - new certificates have an authority key identifier.
  - The error about a key file that is encrypted with Ansible Vault says so, and names the remedy.
  - signed_certificates - the validity period is exactly ``days``; backdating made it an hour longer.
