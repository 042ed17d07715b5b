---
minor_changes:
  - >-
    status, audit - show what a compromise, a retirement or a departure still lacks, such as the revocation of a stolen key's certificate, until
    it is done. This includes incidents that earlier releases recorded. The status lists the steps under "Next", and the audit reports them as
    KL058 (medium). Record a revocation at another CA with ``keyops_revoked_by_hand``.
