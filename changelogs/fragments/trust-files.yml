---
minor_changes:
  - keyops_keys - the option ``crl_ca`` limits ``crl_file`` to the CRL of one CA, for etcd and Node, which read only the first of a file.
  - status - names the members whose ``crl_file`` lacks a current CRL, also in ``certificates.outdated_crls``.
bugfixes:
  - ca_file, crl_file - a CA that does not answer, or whose CRL is unusable, keeps its entries and no longer blocks those of the other CAs.
  - ca_file, crl_file - a root or CRL that is dropped is named, and the former file is kept.
    That of a CA's former key stays while a valid certificate depends on it.
  - crl_file - a CRL that is not valid yet by the member's clock no longer replaces one that works.
  - rotate - a CA whose only member is down still renews its CRL.
