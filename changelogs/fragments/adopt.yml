---
minor_changes:
  - >-
    audit - an ordinary TLS key, whose certificate is for serverAuth or clientAuth only and also allows keyEncipherment or
    keyAgreement, has the usage ``authentication`` and is no longer reported as KL007 or KL008. The policy rule
    ``certificate_tls_key_exchange`` can forbid such certificates.
  - private_key_info - ``results[].evidence`` also has ``certified_usages``, and ``not_before`` for each certificate.
  - >-
    adopt - the new playbook searches hosts and writes ``keyops_keys`` for their existing keys, for review. It uses the new
    module ``key_adoption`` and the option ``search.propose`` of ``private_key_info``.
