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
      - C(tasks_from=request.yml) only creates the recovery request. C(tasks_from=recover.yml) only restores the keys of
        C(keyops_request_id).
      - If the requester's signing key does not exist, it is generated with a self-signed certificate, which is renewed before it
        expires. An existing key and a CA-issued certificate are kept.
    options:
      keyops_keys:
        description:
          - The host's keys. Each item combines the options of C(keys[]) of the modules private_key, key_archive and csr.
          - C(archive) (default true) controls whether a nonsigning key is archived.
          - C(request) creates a CSR. It takes the options of C(keys[]) of the module csr, except C(key), C(usage) and
            C(passphrase).
          - C(certificate) is the path of the certificate; for the CSR C(mail.csr), the default is C(mail.pem). C(issuer)
            overrides C(keyops_issuer) of the role certify for this key.
        type: list
        elements: dict
        default: []
      keyops_key_owner:
        description: The person or service that the keys belong to. The default is the host's inventory name.
        type: str
      keyops_former_host:
        description: The inventory name under which a renamed host archived its keys. It is then the default key owner, too.
        type: str
      keyops_vault:
        description: The vault, as in the option C(vault) of the modules. Required to archive keys or to generate a signing key.
        type: dict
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
        description: Request these archived keys, whether or not they are lost.
        type: list
        elements: str
        default: []
      keyops_request_keys:
        description: Request these keys, each with C(key_id), its destination C(key), and the C(pin) of its token.
        type: list
        elements: dict
        default: []
      keyops_request_all:
        description: Request every key that was ever archived for C(keyops_key_owner).
        type: bool
        default: false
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
      keyops_agent_files:
        description: Directory on the controller for agents without access to the vault, as in C(agent_files) of the modules.
        type: str
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before any change, instead of warnings at the end. Mistakes are unknown
            variables with the prefix C(keyops_), and encryption keys that would not be archived although C(archive) is not false.
        type: bool
        default: false
