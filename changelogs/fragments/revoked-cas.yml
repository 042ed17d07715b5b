---
bugfixes:
  - >-
    rotate, status, audit - only a ban, or a revocation for ``keyCompromise``, invalidates all certificates of a CA's key. Any other
    revocation, such as that of a cross-certificate, affects only the chains that contain the revoked certificate. Earlier releases did
    not record the reason, so repeat any task that has revoked a CA's certificate for ``keyCompromise`` without banning its key.
  - rotate - a key with ``reuse_key`` is kept when its certificate is renewed because of a banned or revoked CA.
  - >-
    compromise - a departure is no longer refused because the person owns a server's certificate whose item has no services. It revokes
    the personal certificates, and spares and names the server's. ``rotate`` fails for that key only once its certificate is due or revoked.
minor_changes:
  - private_key_info - each item of ``installed_certificates`` has its ``chain``.
