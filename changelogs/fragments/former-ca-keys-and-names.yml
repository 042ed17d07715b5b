---
security_fixes:
  - >-
    After a CA got a new key under the same name, GnuTLS accepted a revoked certificate again, because it keeps only one
    CRL for each issuer name. Each key of a CA now lists the revocations of its other keys with that name.
bugfixes:
  - >-
    After the name of a CA was corrected, servers with ``crl_file`` rejected its certificates. They are now due, and the
    CA signs a CRL under its former name until they have expired.
  - >-
    A CA's former key that ``rotate`` moves to ``rotation_dir`` still revokes, signs its CRL, and stays in ``ca_file``
    and ``crl_file``. A former root stays in ``ca_file`` while its certificates are valid, even if its CRL has expired.
  - >-
    A CRL with a new entry is backdated like any other, so a host whose clock is behind the CA's accepts it. An entry is
    dated no later than its CRL.
