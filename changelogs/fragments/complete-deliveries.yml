---
minor_changes:
  - key_export - with the new option ``allow_banned``, an export returns a banned decryption key to its owner, for reading old mail.
  - The playbooks warn of files that the lookup ``password`` has written into the installed collection, where an upgrade would delete them.
bugfixes:
  - key_export - a PKCS#12 file or a token gets every certificate of each key and their chains, so that old mail opens after a renewal.
    The vault keeps the chains of decryption keys. A warning names what is missing, or what a card cannot hold.
    An earlier file that lacks certificates is written again if its keys are still on the host; a generated password then changes.
  - key_export and deliver - an export that fails no longer holds back the others.
