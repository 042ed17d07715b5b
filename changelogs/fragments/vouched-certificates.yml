---
minor_changes:
  - >-
    keyops_vouched_certificates - this new variable (the option ``vouched_certificates`` of the modules) lists self-signed certificates without a key usage.
    ``archive``, ``provision``, ``rotate``, ``apply``, ``import_keys`` and ``audit`` ignore the listed certificates as evidence of usage, so you can archive
    the decryption keys of programs such as hiera-eyaml and Shibboleth. If an unlisted certificate causes a refusal, the error prints the entry to add. The
    audit reports each listed certificate as KL065 (``low``). Upgrade every controller that runs the audit before you use the list.
bugfixes:
  - >-
    provision - an existing key file that ``archive`` accepts, for example because of ``accept_declared_usage``, is now kept and archived. It was reported as
    not matching its item.
