---
minor_changes:
  - private_key_info, audit role - find age identities and WireGuard keys, and identify TSS2 key files as bound to a TPM.
    An audit can have new findings for them.
  - adopt playbook - propose an item for each age identity file.
bugfixes:
  - retire_host playbook - no longer deletes a configuration file in which a copy of one of the host's keys is embedded. The report lists the file.
