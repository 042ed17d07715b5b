# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Restore a host's lost keys
    description:
      - The first run requests every archived key that the host has lost. When the recovery agents have approved, the next run
        restores the keys, with the modes, owners and certificates from C(keyops_keys).
      - C(tasks_from=request.yml) only creates the recovery request and its letters. C(tasks_from=recover.yml) only reads the
        replies and restores the keys of C(keyops_request_id), or of the host's only open request.
      - If the requester's signing key does not exist, it is generated with a self-signed certificate, which is renewed before it
        expires. An existing key and a CA-issued certificate are kept.
    options:
      __keyops_keys:  # under its own name, Ansible would fail for names that use facts
        aliases: [keyops_keys]
        description: The host's keys. C(docs/reference/keys.md) lists the options of an item.
        type: list
        elements: dict
        default: []
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      keyops_former_host:
        description: The inventory name under which a renamed host archived its keys. It is then the default key owner, too.
        type: str
      __keyops_vault:  # Ansible would evaluate every login of a variable that is listed under its own name
        aliases: [keyops_vault]
        description: >-
          The vault, as in the option C(vault) of the modules.
          Required to archive or recover keys. Without it, signing keys are not entered in the signing register.
        type: dict
      __keyops_policy:  # under its own name, a policy file that is missing would stop the recovery
        aliases: [keyops_policy]
        description: The policy. A destination that violates it causes a warning, but never stops the recovery.
        type: raw
        version_added: 1.2.0
      keyops_reason:
        description: Why the keys are needed. The agents read it before they approve.
        type: str
        required: true
      keyops_expires_in:
        description: How long the recovery request is valid.
        type: str
        default: 24h
      keyops_request_places:
        description:
          - Request only the lost keys at these locations, given as a list or a comma-separated string of paths or URIs. The
            default is every lost key in C(keyops_keys).
        type: raw
      keyops_request_key_ids:
        description: Request these archived keys of C(keyops_key_owner), whether or not they are lost.
        type: list
        elements: str
        default: []
      keyops_request_keys:
        description: Request these keys of C(keyops_key_owner), each with C(key_id), its destination C(key), and the C(pin) of its token.
        type: list
        elements: dict
        default: []
      keyops_request_all:
        description: Request every key that was ever archived for C(keyops_key_owner), except disk keys.
        type: bool
        default: false
      keyops_request_email:
        description: Request every key of the owner that has a certificate for this email address.
        type: str
        version_added: 1.1.0
      keyops_request_disk:
        description: Request the disk key of a LUKS volume, named by its host, its UUID, C(HOST:UUID) or a key ID.
        type: str
        version_added: 1.1.0
      keyops_request_destination:
        description: The file on this host to which the key of C(keyops_request_disk) is recovered.
        type: str
        version_added: 1.1.0
      keyops_requester_key:
        description: Path of the requester's signing key on the host. It signs the recovery request and the summary.
        type: str
      keyops_requester_certificate:
        description: The requester's certificate, as PEM text or as an absolute path on the host.
        type: str
      keyops_requester_passphrase:
        description: Passphrase of C(keyops_requester_key).
        type: str
        no_log: true
      keyops_requester_pin:
        description: User PIN of the token that C(keyops_requester_key) is on.
        type: str
        no_log: true
      keyops_request_id:
        description: The recovery request whose keys are restored. By default the role finds the pending one.
        type: str
      keyops_recover_keys:
        description: Keys and their destinations, as in C(keys) of the module key_recovery. Overrides those in the recovery request.
        type: list
        elements: dict
      keyops_recover_into:
        description: One directory for all requested keys and their certificates, as in C(into) of the module key_recovery.
        type: dict
      keyops_letters_dir:
        description: Directory on the controller for letters and replies. The default is C(letters) next to a SQLite vault.
        type: str
        version_added: 1.2.0
      keyops_agent_files:
        description: Directory on the controller with C(*.approval) files that agents returned up to release 1.7.0.
        type: str
      keyops_settling_time:
        description:
          - Seconds after which restarted services must still be running, if their key has no C(verify). The default is 10, and 0
            disables this second check.
        type: float
        version_added: 1.2.0
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
