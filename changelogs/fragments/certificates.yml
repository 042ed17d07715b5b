---
minor_changes:
  - >-
    issuer authority, signed_certificates, revoked_certificates - ``offline`` declares a CA whose host or key is usually absent. Its CRL lasts a year,
    ``rotate`` and ``status`` report when it is needed, and its absence fails neither ``rotate`` nor ``audit`` until something expires.
  - >-
    keyops_keys - ``ca_file`` and ``crl_file`` maintain files with the roots in ``keyops_trusted_roots`` and the CRLs of all CAs under them.
    ``provision``, ``rotate`` and ``compromise`` update them and notify the key's services. ``keyops_crls`` lists the CRLs of other issuers.
  - >-
    csr, key_certificate - ``path_length`` and ``name_constraints`` limit a CA, also in an item with the purpose ``ca``.
  - >-
    signed_certificates - ``purpose`` and ``names`` supply what the CSR of another device lacks.
  - >-
    revoked_certificates - a CA's former key keeps revoking and signing its CRL (``former_crls``) unless it is banned, also in the playbooks.
    ``rotate`` reports when it can be removed. ``{key_id}`` in a CA's URL options gives each key its own URL.
  - >-
    audit - reports a CRL that expires soon (KL054, medium). The expiry of a CRL that is not known to be used is only ``info``.
  - >-
    provision, rotate - warn of a certificate that can expire between two daily runs, and of a new server certificate that Apple's systems or browsers
    reject.
  - >-
    vault_certificates - if the role refuses the type of a key, the error has the command that corrects the role.
  - >-
    private_key_info - each item of ``installed_certificates`` has its ``chain``.
bugfixes:
  - >-
    compromise - revokes on the CA's host also if the inventory sets no ``ansible_connection`` for it. The revocation ran on the controller, and
    failed.
  - >-
    compromise - a departure revokes the certificate of a signing key that got its ``key_owner`` after its host was renamed.
  - >-
    rotate - notices when a CA with ``host`` has a new key. Under the same root, its certificates are then due, and one run works from the root down.
    If its root key has changed without a ban, ``rotate`` warns and ``status`` lists the certificates.
  - >-
    rotate - a renewed root keeps its serial number if its authority key identifier names that, so the certificates of an easy-rsa CA stay valid.
  - >-
    rotate - check mode no longer fails for the CRL of an expired CA with ``host`` that the same run would renew.
    The error for a CA that is not provisioned yet has a remedy.
  - >-
    rotate - an unreachable CA that has nothing due no longer fails the hosts that it has certified.
  - >-
    key_certificate, provision, rotate, retire_host - a certificate that your own task has revoked is no longer installed after a rollback, listed
    under "Not revoked", or counted for the warning about different decryption keys for one address.
  - >-
    audit - KL049 reports a certificate's own revocation even if its CA is revoked too, as ``rotate`` does.
