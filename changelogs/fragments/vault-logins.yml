---
minor_changes:
  - >-
    vault option - ``auth_method: none`` lets an Agent or Proxy of OpenBao or Vault supply the token, and ``approle`` works without a
    secret ID if the AppRole has ``bind_secret_id=false``.
  - vault option - an error names ``token_num_uses`` if a login's token is used up.
bugfixes:
  - >-
    vault option - a rate limit quota is reported as such, and no longer as a sealed vault. Server errors are classified by their status and
    cause, not by words in a path.
  - job_statistics callback - no longer causes a deprecation warning on ansible-core 2.22.
  - schedule role - no longer fails with a template error on ansible-core 2.17 and 2.18.
