---
minor_changes:
  - certify - the issuer ``acme`` gets certificates from any ACME server, with HTTP-01 or DNS-01 and external account binding. It requires the library
    ``acme`` on the controller. The new modules are ``acme_order``, ``acme_certificates`` and ``acme_revocation``.
  - rotate - a certificate is also due when the renewal information of its ACME server (RFC 9773) says so.
  - vault_revocation - new module that revokes certificates at a PKI engine. Run the playbook ``vault`` again to grant the duty ``issuer`` this right.
