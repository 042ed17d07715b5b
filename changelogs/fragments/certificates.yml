---
minor_changes:
  - "keyops_keys - ``purpose`` and ``names`` give a key's usage and CSR. ``request.path`` is optional, and missing directories are created."
  - "keyops_keys - names may use Ansible's facts, which ``provision`` and ``rotate`` gather for such hosts."
  - "keyops_keys - ``verify.starttls`` checks the certificate of an SMTP, IMAP or PostgreSQL server."
  - "keyops_issuer - the new issuer ``self_signed`` gives a service a certificate without a CA, or creates a root."
  - "provision - one run creates a root, its intermediates (``purpose: ca``) and the fleet's certificates."
  - "provision, rotate - warn of a self-signed placeholder that stays in service although a CA is configured, and replace it if the key has a ``purpose``."
  - "key_certificate - warns of a new certificate that has a host name only in its common name, and no extended key usage."
  - "rotate - with ``reuse_key`` and no issuer, a certificate that you save as ``NAME.pem.next`` is validated and installed."
  - "rotate - ``old_keys: keep`` in an item keeps its replaced keys on the host, such as an Ed25519 SSH key that age uses."
  - "status, audit - show a rollback (``rolled_back``, KL050) and a revoked certificate of a declared key (KL049) until it is resolved."
breaking_changes:
  - "provision, rotate - no key is generated or replaced while its CSR options are invalid, violate the policy or name another item's file. Correct the item."
  - "rotate, compromise - ``destroy_unarchived`` no longer removes an old key that may have encrypted data. Set ``old_keys: expendable`` for that."
  - "rotate, compromise - a replaced RSA key for SSH is kept, because age may use it. Remove a stolen one yourself, or set ``old_keys: expendable``."
  - "services - without ``verify``, the run fails unless a restarted service is still running after ``keyops_settling_time`` (10 seconds; 0 disables this)."
  - "services - a unit that is reloading is notified once it has finished. After 60 seconds, the run fails and keeps the old key."
bugfixes:
  - "acme issuer - a certificate is not ordered again when the CA briefly reports its order as missing."
  - "rotate - tries a certificate again that ``provision`` rolled back, and knows the revocations of every task that was given the vault."
