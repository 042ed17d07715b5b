---
minor_changes:
  - key_import, import_keys - the list needs only the columns ``file`` and ``password``.
  - >-
    key_import, import_keys - the owner ``Name <address>`` stands for the address. Importing such a list again gives the keys that owner.
bugfixes:
  - key_import, import_keys - a key whose owner is a spreadsheet error or placeholder, such as ``#N/A``, is reported instead of archived.
  - private_key, provision - a new key file named ``*.jks``, ``*.keystore`` or ``*.pkcs12`` is a PKCS#12 keystore, which Java opens, instead of PEM.
  - private_key, provision - warn if a PEM file is created under the name of a keystore.
  - key_certificate, rotate - a keystore whose password is not ASCII is refused before a certificate is ordered.
  - key_rotation, rotate - a certificate that a keystore holds twice no longer remains after its key is replaced.
  - private_key, key_archive - errors name what is unsupported in a keystore, such as its type, entries, cipher or a second password.
