---
minor_changes:
  - revoked_certificates - a CA's former key keeps revoking and signing its CRL unless it is banned, also in the playbooks. ``rotate`` reports when it
    can be removed.
  - signed_certificates - ``{key_id}`` in a URL option gives each key of a CA its own URL.
  - audit - reports a CRL that has expired (KL053, high) or soon will (KL054, medium). Both are only info without ``crl_url``,
    ``crl_file`` or ``offline``.
bugfixes:
  - compromise - fails after the ban and the replacement if a CA's records were lost, instead of succeeding with a CRL that may be incomplete.
