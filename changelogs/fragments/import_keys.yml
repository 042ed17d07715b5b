---
major_changes:
  - import_keys - this new playbook (module ``key_import``) archives a directory of PKCS#12 files of many owners, and reports each key in a CSV file.
minor_changes:
  - >-
    key_archive, fleet_audit - a mark that allows a key everything (0x90 from Windows, SIGN with DECRYPT on a token) no longer raises an alarm. A key
    file with 0x90 is archived if its certificates allow encryption only; without one, the class is ``DeclaredUsageOnlyRefused``.
  - key_archive - results have ``alarm``. The errors for ``key4.db`` and GnuPG's key files name the export command.
  - key_export - ``windows_provider`` names the provider in which Windows stores the keys.
bugfixes:
  - PKCS#12 files from Windows without a password, and from OpenSSL 1.0 with a non-ASCII password, no longer fail with ``WrongPassphrase``.
  - Keys under RC2 or RC4, and files with several keys whose certificates are under RC2, are read on hosts with ``pycryptodomex``.
  - data_recovery - accepts keys whose old encryption hides whether they may sign.
