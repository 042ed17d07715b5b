---
minor_changes:
  - audit - write ``cbom.json``, an inventory of keys, certificates and algorithms in CycloneDX 1.6. The HTML report lists the keys that are
    vulnerable to a quantum computer, decryption keys first.
  - audit, adopt, private_key_info - read ML-DSA and ML-KEM keys. Keys without a seed, ML-KEM-512 keys and keys that the host's cryptography is
    too old for are reported with that cause.
bugfixes:
  - audit - no longer ask to archive a recovery agent's own keys (KL010).
