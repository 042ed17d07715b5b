---
bugfixes:
  - >-
    certify and the agents' playbooks - ``ansible_become`` in the inventory no longer calls sudo on the controller.
    For a CA key that only root can read there, set ``host`` of the issuer to ``localhost``.
