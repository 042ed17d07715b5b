---
breaking_changes:
  - >-
    apply, provision, archive - an archived key in encrypted PKCS#1 or SEC1 (``Proc-Type: 4,ENCRYPTED``) is the problem ``recovery-changes-ciphers``,
    because recovery would write PKCS#8, which its application may not read. Set ``profile: legacy`` in its item, and it returns as it was.
  - >-
    apply, provision, private_key - a key file whose item has no ``certificate``, such as a DKIM key, is lost if the vault last saw it at its path, and no run has
    removed or delivered it. The run fails with ``KeyLost``, instead of generating a key that nobody knows. For hosts that you rebuild routinely, set
    ``lost: replace`` in such items. The vault knows a signing key already, and a decryption key with ``archive: false`` from the next run on.
  - >-
    retire_host - it stops for an unreadable file in which the vault last saw one of the host's keys, such as an encrypted old key of your own play, instead of
    passing with that key left on the host. Give the file an item with its passphrase, or move it off the host.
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
