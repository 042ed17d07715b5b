---
minor_changes:
  - >-
    audit role - KL042 reports a declared key's certificate only when its renewal is overdue, which is halfway between the time at which ``rotate``
    renews it and its expiry. It follows each host's ``keyops_rotate_ahead``, and no longer ``keyops_audit_expiring_within``. For the module
    ``fleet_audit``, set the new option ``renewal``.
  - private_key_info - with ``search``, it also returns ``kept_files`` and ``installed_certificates``. An item of ``keys`` accepts ``rotation_dir``.
  - >-
    adopt playbook - it warns if a rotation could not keep what a service may rely on, namely a key that every user can read, the traditional format
    of a key that is not for TLS, or a certificate's hard links.
bugfixes:
  - >-
    audit role - KL041 and KL042 also cover the CA certificates in a certificate's file. Their remedy, and that of KL012, follows from what ``rotate``
    would do; it used to name ``provision``, which renews no certificate of a key file.
  - >-
    audit role - the certificates that the collection keeps on purpose, successors, predecessors and delivered keys no longer cause findings. A
    backup in the state directory no longer hides a missing certificate.
