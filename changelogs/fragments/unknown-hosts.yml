---
bugfixes:
  - >-
    provision, rotate, compromise - a sliced AWX job dropped a root from ``ca_file``, or a CRL from ``crl_file``, although a host outside the job's inventory
    had a valid certificate from that CA. Services then rejected that host. The root and the CRL are now kept. A warning names the host until it is retired
    with ``retire_host`` or its certificates expire.
  - >-
    provision, rotate, compromise - a former root was dropped from ``ca_file`` if the root's item had moved away from a host with a second CA. Services then
    rejected valid certificates below that root. The root is now kept while valid certificates depend on it.
  - >-
    rotate, key_rotation_info - a warning names the hosts that share a due decryption key, if the inventory lacks them and they are not retired. A sliced AWX
    job gave each host its own key without any message. The key is still replaced.
  - >-
    compromise - a warning and the report name each host that has a stolen key, or a key of a person who has left, if the inventory lacks that host and it is
    not retired. A sliced AWX job reported that nothing was left to do. The warning and the report also name a host with a stolen signing key that is outside
    ``keyops_hosts`` and has no ``keyops_keys``.
  - >-
    people, rotate - if a due CRL cannot be renewed, a warning names the hosts that use it and that the inventory lacks.
  - >-
    retire_host - with ``keyops_host_is_gone``, a deleted clone that had only a copy of another host's decryption key can be retired. Its name was refused as
    mistyped.
