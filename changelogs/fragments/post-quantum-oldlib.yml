---
minor_changes:
  - >-
    prepare role - installs cryptography 50 or later in the virtual environment ``/opt/keyops/venv`` of a host that declares ML-DSA or ML-KEM keys,
    or sets ``keyops_post_quantum``. With an older library, only these keys fail, with ``AlgorithmUnavailable``. Tokens and smart cards
    cannot hold them.
