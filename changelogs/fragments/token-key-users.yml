---
bugfixes:
  - >-
    hsm_token, private_key, host_retirement - a host whose token keys only an older release has recorded now counts as a key's user even if the
    key's archive records are damaged, or if the host has registered another key at the same location.
