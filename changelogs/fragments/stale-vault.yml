---
bugfixes:
  - deposit - a rolled-back or migrated vault is refused, and a deposit that is newer than the vault is kept under another name.
  - disk_keys, rotate - a keyslot is removed only if the vault is current and today's agents can recover the new disk key.
  - decide, key_destruction - nothing is destroyed in a vault that was migrated, because the new one may have later holds.
  - vault_migration - a vault that is known to be rolled back still counts as such at its new address.
