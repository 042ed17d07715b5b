# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Decrypt a departed owner's mail and files into a sealed directory
    description:
      - Requests all archived keys of one owner, and shows what to tell the agents. Once a quorum has approved, the next run
        decrypts the data and seals the output directory. Later runs change nothing.
      - The keys exist only in memory. The directory has mode 0700 and its files have mode 0400. A summary, signed by the
        requester, lists the recovery request, the keys, the approving agents, the SHA-256 digest of every file read and written,
        and the items that could not be decrypted.
    options:
      keyops_data_owner:
        description: The owner of the data, as recorded when the keys were archived.
        type: str
        required: true
      keyops_request_email:
        description: Request every key of the owner that has a certificate for this email address.
        type: str
        version_added: 1.1.0
      __keyops_vault:  # Ansible would evaluate every login of a variable that is listed under its own name
        aliases: [keyops_vault]
        description: >-
          The vault, as in the option C(vault) of the modules.
          Required to archive or recover keys. Without it, signing keys are not entered in the signing register.
        type: dict
      keyops_reason:
        description: Why the keys are needed. The agents read it before they approve.
        type: str
        required: true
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
      keyops_expires_in:
        description: How long the recovery request is valid.
        type: str
        default: 24h
      keyops_data_folder:
        description:
          - Absolute path of the directory on the host to create and seal. Any existing content must belong to the same recovery.
        type: path
        required: true
      keyops_data_sources:
        description:
          - The data to decrypt, as in C(sources[]) of the module data_recovery. C(src) is on the host, and C(dest) is below
            C(keyops_data_folder).
        type: list
        elements: dict
        required: true
      keyops_data_wait:
        description:
          - Seconds to wait for the approvals. With V(0), the first run stops after creating the recovery request, and a later run
            fails if there are too few approvals.
        type: int
        default: 0
      keyops_data_on_missing_key:
        description: What to do if the approvals recover only some of the keys, as in the module data_recovery.
        type: str
        choices: [fail, report]
        default: fail
      keyops_letters_dir:
        description: Directory on the controller for letters and replies. The default is C(letters) next to a SQLite vault.
        type: str
        version_added: 1.2.0
      keyops_agent_files:
        description: Directory on the controller with C(*.approval) files that agents returned up to release 1.7.0.
        type: str
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
