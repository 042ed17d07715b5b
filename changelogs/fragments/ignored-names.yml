---
breaking_changes:
  - prepare - ``keyops_efs`` and ``keyops_efs_packages`` are removed, so an inventory can no longer set them in the belief that they install
    something. They had no effect, because ``data_recovery`` decrypts EFS files without further packages. Delete both from your inventory and
    plays. Until you do, a run does its work and then fails with the problem ``unknown-variable``; with ``keyops_strict``, the host fails first.
  - errors - the class ``VaultTooOld`` is removed, so the list of errors no longer has an entry that cannot occur. No server version is rejected.
    Delete any comparison of ``error_class`` with it.
