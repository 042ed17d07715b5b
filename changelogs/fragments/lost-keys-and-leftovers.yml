---
minor_changes:
  - >-
    apply - after ``state: absent``, or a new certificate that lacks a name, the run prints a command that revokes the certificates which stay valid. That is
    ``compromise`` with the new variable ``keyops_unused_certificates``, which bans nothing. The advice ``unused-certificates-valid`` replaces
    ``successor-lacks-names`` and ``successor-names-not-compared``.
bugfixes:
  - >-
    recover, key_recovery - a key in PKCS#1 or SEC1 returns in that form also in PEM, and a converted file returns in its new form. The next run of ``apply``
    notes the form of the keys that are already archived.
  - >-
    compromise - the revocation waits for a key that the run cannot read, such as the keystore or token of your own play, if the vault last saw the stolen key
    there. It no longer revokes a certificate that the service still uses.
