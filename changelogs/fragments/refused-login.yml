---
bugfixes:
  - >-
    A credential that the vault server has refused is tried only once in a run. Before, every host repeated the login,
    which locked the AppRole for 15 minutes. The error names the lockout, and how to end it.
