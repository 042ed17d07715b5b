---
bugfixes:
  - rotate - fails if a key without an issuer has the certificate of another key, because no service can load that pair.
  - provision, rotate - ``--check`` compares a certificate with the key and CSR that the run would write, and fails if it may not be replaced.
  - rotate - ``--check`` also checks the rotation that follows a discarded successor or an unfinished switch.
  - rotate - ``--check`` no longer reports an activated successor as lost after the vault was restored.
  - provision - if an unfinished run has left a new combined file with other options in ``rotation_dir``, the error says to remove it, with ``--check`` too.
