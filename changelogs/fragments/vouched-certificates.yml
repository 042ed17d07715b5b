---
minor_changes:
  - >-
    archive, provision, rotate, apply, import_keys - ``keyops_vouched_certificates`` (``vouched_certificates`` in the modules) lists
    self-signed certificates without a key usage that are ignored as evidence of usage. The decryption keys of programs such as
    hiera-eyaml and Shibboleth can thus be archived, and the refusal of such a key prints the entry to add. Upgrade every controller
    that runs the audit before you use the list.
bugfixes:
  - >-
    provision, apply - an existing key file that ``archive`` accepts, for example because of ``accept_declared_usage``, is now kept and
    archived. It was reported as not matching its item.
