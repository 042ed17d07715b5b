---
breaking_changes:
  - >-
    The filters ``by_issuer``, ``ca_batches``, ``crl_renewals``, ``found_copies``, ``keys_to_request``,
    ``merged_revocations``, ``requests_by_owner``, ``run_summary``, ``successor_keys``, ``unknown_names`` and
    ``waiting_keys`` are removed. They were parts of the roles that no role uses. Instead of a copy of a role's tasks,
    call the role ``apply``, ``certify``, ``rotate`` or ``recovery``, or the playbook ``compromise``. To obtain a
    module's option ``keys`` from ``keyops_keys``, use the filter ``key_options``.
  - >-
    The module names ``private_key_on_token``, ``csr_on_token`` and ``key_archive_on_token`` are removed, so each module
    has one name. Write ``private_key``, ``csr`` and ``key_archive``, with the same options.
  - >-
    The variable ``keyops_rotation_certify`` is removed. The issuer
    ``tasks`` runs the same task file, and can also obtain first certificates, wait for an approval and revoke. Replace
    ``keyops_rotation_certify: FILE`` with ``keyops_issuer: {tasks: FILE}``. If the host has another default issuer,
    set ``issuer: {tasks: FILE}`` in the items that had ``issuer: false``. Each such item needs a ``request`` or a
    ``purpose``; set ``issuer: false`` in an item that is to get no certificate. A leftover variable is reported as
    unknown, and successors then wait for their certificates.
