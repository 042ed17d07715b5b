---
minor_changes:
  - keyops_keys - ``verify.starttls`` checks the certificate of an SMTP, IMAP or PostgreSQL server.
bugfixes:
  - adopt, provision - for a keystore with an empty password, print the command that sets one, instead of asking for its passphrase.
