---
security_fixes:
  - >-
    A cloned host's copy of a signing key was certified for the clone's names, with only a warning, so each host could sign as the other. To find such keys,
    run ``audit``, which reports them as KL009.
breaking_changes:
  - >-
    A signing key that another host has too fails ``provision``, ``apply`` and its renewal. It gets no first certificate, and ``provision`` does not certify it
    for other names. Run the printed command, which gives the clone its own key. Set ``shared_hsm`` for hosts that use one HSM. If hosts share a key file on
    purpose, add ``cloned-signing-key`` with its path to ``keyops_audit_accepted``.
  - >-
    A decryption key is not replaced while a host that shares it is neither in the inventory nor retired, so that host can still read new data. The key's
    certificate is renewed, and the run fails. Run ``retire_host`` for a host that is gone or was renamed, or set ``split_shared: true`` in the item. A banned
    or revoked key is still replaced.
  - >-
    A decryption key is not generated if another host has one for the same email address, so no mail reaches a host that cannot read it. Hosts that already
    have different keys fail ``provision``, ``rotate`` and ``apply`` at their end. Share one key with the printed command, or set ``split_shared: true`` in
    their items.
  - >-
    A decryption key is not generated where a host that is neither in the inventory nor retired had an archived key for the same ``key_owner``, so a
    replacement host can read the old data. Recover that key with the printed command, or set ``lost: replace`` for one run. If the former host is in service
    in another inventory or job slice, set ``split_shared: true`` in the item.
