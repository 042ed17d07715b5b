---
breaking_changes:
  - >-
    ``compromise`` and ``retire_host`` now pass only when nothing is left that they can check, so a passing run ends the incident. They fail for a key
    that the vault shows on a host or token that the run has not cleared, for certificates below a stolen CA, for a ``crl_file`` that lacks a
    revocation, for a request that a CA still holds, and for a declared CA that could not search its records for a stolen key. The status and the
    audit show more of these as unfinished, also for earlier incidents. Follow the printed remedies, and report a denied request with
    ``keyops_revoked_by_hand=request:REFERENCE``. Steps that no run can check have moved from "Left to do" to the report's "Advice".
  - >-
    ``retire_host`` now gives the new CRLs to each ``crl_file`` and notifies its services, so that they reject the retired host at once. If you use
    ``--limit``, include those hosts.
  - >-
    The status and the audit now fail while a ``crl_file`` accepts the revoked certificate of a stolen, retired or departed key (KL058), and while a
    delivered certificate is banned or revoked and has no successor (KL059). Run ``apply`` for the former, and deliver new keys for the latter.
bugfixes:
  - >-
    A stolen key's certificate that only a former CA had recorded stayed valid. Every declared CA that is not offline now revokes its recorded
    certificates of the key, and the report names each CRL to publish.
