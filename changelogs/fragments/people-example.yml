---
bugfixes:
  - people - ``examples/people`` puts a revocation on its CRL at once, and tidies expired certificates. For a CA that you have already created, repeat the
    commands ``bao policy write`` and ``bao write pki/config/auto-tidy`` of ``create-ca.sh``.
  - people - ``examples/people`` gives up on a silent mail relay after two attempts, and names the OpenLDAP limit to raise for more than 500 entries.
