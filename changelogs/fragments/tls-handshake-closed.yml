---
bugfixes:
  - >-
    vault option - with some builds of Python, such as that of Debian 12, a vault server that stopped during the TLS handshake
    was reported as a certificate error. The request is now retried.
