---
bugfixes:
  - >-
    A link certificate, with which a CA's old key certifies its new key under the same name, is no longer taken for a root. It stays in the chains
    from OpenBao, HashiCorp Vault and AD CS, and in keystores, so that clients that trust only the old root accept them.
