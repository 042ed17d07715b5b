---
breaking_changes:
  - >-
    A root that you have put into a ``ca_file`` by hand is not dropped, so its peers are not locked out; the run fails at its end with ``foreign-trusted-root``.
    Add the root to ``keyops_trusted_roots``, or delete it from the file. Run ``apply`` once after the upgrade before you remove a root from that list, so that
    the hosts record which roots it has supplied.
