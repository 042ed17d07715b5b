---
breaking_changes:
  - >-
    keyops_keys - an option on the wrong side of ``request`` fails its key, instead of giving a CSR or certificate without
    it. In an item without ``purpose``, move ``subject`` and the other options of the CSR into ``request``. Move ``key``,
    ``usage``, ``passphrase`` and ``pin`` out of ``request``. The playbook ``validate`` lists these items.
  - >-
    keyops_keys - a missing key with the usage ``certificate_signing`` is reported as lost if its certificate exists or the
    vault knows it, also if its item has no ``purpose``. ``provision`` generated another key, which started a new CA.
    Restore the key, or set ``lost: replace`` for one run.
  - >-
    keyops_keys - a key in two lists fails, even if ``keyops_keys`` is a template, whose item silently took precedence. The
    host's other keys are now processed. Declare each key once. If ``keyops_keys`` gathers variables by a prefix of their
    names, leave out those named ``keyops_keys__NAME``, which the playbooks add themselves.
  - >-
    A period with the unit ``m``, such as ``6m``, is refused, because it may mean minutes or months. This concerns
    ``expires_in``, ``expiring_within`` and their variables, and a ``secret_id_ttl`` of less than ten minutes. Write ``6min``
    or ``6mo``; for a vault server, write months as days.
  - >-
    A name or other text that YAML reads as a number or a boolean is refused, because YAML reads ``007`` as 7. Examples are
    ``key_owner``, ``keyops_key_owner``, ``alias`` and the attributes of ``subject``. Put the value in quotes. If keys were
    archived under the number that the error shows, write that number in quotes to keep their owner.
