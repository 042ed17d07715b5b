---
minor_changes:
  - rotate - signing keys are rotated on a NetHSM and on a TPM (tpm2-pkcs11).
bugfixes:
  - private_key - on a YubiHSM, a first key is generated under its final label and with the device's own ID, so that it keeps both without the library's
    separate object. If a rotated key has lost its label there, ``provision`` and ``rotate`` fail and name the label to restore.
  - private_key - a key that an interrupted run has left under its final label is tested before it is used.
  - rotate - on a token that can neither copy nor relabel keys, no successor is generated any more. If only the certificate is due, it is renewed with a
    warning. Any other reason fails that key, with the steps for a new label.
  - rotate - on a token that relabels in place, a run that was interrupted between the two objects of a key pair no longer costs the public key.
