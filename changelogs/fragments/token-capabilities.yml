---
minor_changes:
  - >-
    Signing keys are generated, certified and removed through Nitrokey's NetHSM library and through tpm2-pkcs11.
  - >-
    If a token does not enforce a key's usage, the error gives the complete ``accept_findings`` line.
bugfixes:
  - >-
    RSA keys and certificates can be created with Yubico's YubiHSM library 2.6.
  - >-
    An RSA key that its token limits to PKCS#1 v1.5 enters the signing register, and gets its certificate.
  - >-
    The test whether a decryption key signs uses well-formed input, so a token no longer passes it by rejecting the input.
