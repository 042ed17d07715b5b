# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Archive the nonsigning keys of a host
    description:
      - A restriction of the role apply that only archives the existing nonsigning keys in C(keyops_keys), unless their C(archive) is false.
    options:
      __keyops_keys:  # under its own name, Ansible would fail for names that use facts
        aliases: [keyops_keys]
        description: The host's keys. C(docs/reference/keys.md) lists the options of an item.
        type: list
        elements: dict
        default: []
      __keyops_disks:  # under its own name, Ansible would evaluate every credential
        aliases: [keyops_disks]
        description: The host's LUKS volumes, as in C(disks) of the module disk_keys. See C(docs/how-to/disks-and-age.md).
        type: list
        elements: dict
        default: []
        version_added: 1.1.0
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      __keyops_vault:  # Ansible would evaluate every login of a variable that is listed under its own name
        aliases: [keyops_vault]
        description: >-
          The vault, as in the option C(vault) of the modules.
          Required to archive or recover keys. Without it, signing keys are not entered in the signing register.
        type: dict
      keyops_recovery_groups:
        description: The recovery groups, as in the module key_archive. If empty, nothing is archived.
        type: list
        elements: dict
        default: []
      keyops_minimum_threshold:
        description: Recovery groups with a smaller threshold are refused.
        type: int
        default: 2
      keyops_policy:
        description:
          - The policy to enforce, as in the option C(policy) of the modules. It is a dictionary or the name of a built-in
            profile.
          - If unset, no policy is checked.
        type: raw
      keyops_vouched_certificates:
        description:
          - SHA-256 fingerprints of self-signed certificates without a key usage, whose keys you know never to sign. The
            entry V(encipherOnly) stands for all self-signed certificates of RSA keys with only that key usage.
          - These certificates are ignored as evidence of usage. Use the same list for all hosts, and for the audit.
        type: list
        elements: raw
        default: []
        version_added: 1.7.0
      keyops_on_refusal:
        description: Whether to V(fail) or V(skip) when a key is not eligible for archiving.
        type: str
        choices: [fail, skip]
        default: fail
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
