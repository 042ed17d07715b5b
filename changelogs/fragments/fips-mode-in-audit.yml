---
minor_changes:
  - audit - shows each host's FIPS mode, and reports a FIPS host whose modules run outside that mode (KL057, medium).
  - private_key_info - a search returns ``fips_mode``.
  - prepare role - warns on a FIPS host that the ``cryptography`` for post-quantum keys ignores FIPS mode.
