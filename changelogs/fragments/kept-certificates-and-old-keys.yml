---
breaking_changes:
  - >-
    A run fails at its end if a certificate is not known to be the one that its item asks for, where it only warned. That is a self-signed certificate of
    an item with a CA and without ``purpose``, another tool's certificate that lacks the item's only name or cannot be parsed, and a file ``chain`` that
    cannot be written. Follow the printed remedy, or set ``issuer: false`` for a certificate that another tool manages.
  - >-
    A run fails at its end if it keeps a key that it was asked to replace or remove, where it only warned. That is a named key on a shared token whose
    certificate is renewed instead, and an old key past its retention period that no run will archive. For the latter, set ``old_keys`` to ``keep`` or
    ``expendable``.
