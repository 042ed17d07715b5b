---
minor_changes:
  - >-
    ACME issuer - the new option ``profile`` selects a certificate profile, which Let's Encrypt requires for IP addresses and six-day certificates,
    and ``preferred_chain`` selects a chain as in certbot.
  - ACME issuer - ``webroot`` or ``dns_tasks`` is required only for a name that the CA has not authorized yet.
  - ACME issuer - ``account_key`` may be a JSON Web Key, such as certbot's ``private_key.json``.
  - >-
    ACME issuer - a ``Retry-After`` that exceeds ``timeout`` is stored on the controller, and later runs do not order the same names before it has
    passed.
bugfixes:
  - >-
    acme_revocation, compromise, retire_host - revoke at the ACME servers of OpenBao and HashiCorp Vault. If a server refuses the reason, the request
    is repeated without one, with a warning.
  - >-
    ACME issuer - a rate limit, a challenge that stays pending or a server error for one certificate no longer stops the other orders and
    revocations, and the CA's own error is shown.
  - ACME issuer - send the external account binding and the contact when the account is looked up, which some CAs require.
