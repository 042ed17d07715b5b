---
major_changes:
  - >-
    Of the 20 breaking changes of 1.2.0, the following four are taken back, wholly or in part. The other 16 stand.
  - >-
    Taken back - ``compromise`` no longer refuses a departure because the person owns a server's certificate whose item has no services. It revokes
    the personal certificates, and spares and names the server's. ``rotate`` fails for that key only once its certificate is due or revoked.
  - >-
    Taken back in part - ``audit`` still covers the keys of CAs, but no longer fails by default for the mode or owner that a checkout gives to an
    encrypted one. That finding is ``low``.
  - >-
    Taken back in part - ``merge`` no longer trusts a copy because of ``keyops_accept_rollback`` if the controller has followed the vault's log and
    knows of no rollback. A variable that was left set made the bans of a rehearsal permanent.
  - >-
    Taken back in part - only a ban, or a revocation for ``keyCompromise``, makes all certificates from a CA's key count as revoked. Any other
    revocation affects only the chains that contain the revoked certificate. In both cases, ``rotate`` keeps a key with ``reuse_key``. Repeat any task
    that has revoked a CA's certificate for ``keyCompromise`` without banning its key: the vault lacks that reason.
