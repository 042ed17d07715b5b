# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---

argument_specs:
  main:
    short_description: Give a host back its lost keys
    description:
      - The first run asks for every archived key that the host has lost. When the recovery agents have approved, the next
        run puts the keys back, with the modes, owners and certificates that C(keyops_keys) names.
      - C(tasks_from=request.yml) only asks, C(tasks_from=recover.yml) only puts back what the request C(keyops_request_id)
        asks for.
      - The key that signs the requests is made where there is none, with a self-signed certificate, which is renewed before
        it ends. A key of your own stays, and so does an authority's certificate.
    options:
      keyops_keys:
        description:
          - The host's keys. Each item has the members of C(keys[]) of the modules private_key, key_archive and csr,
            all beside each other.
          - C(archive) (default true) says whether a nonsigning key is archived.
          - C(request) makes a certificate request, with the members of C(keys[]) of the module csr but C(key),
            C(usage) and C(passphrase).
          - C(certificate) is the path of its certificate. Without it, that of a request C(mail.csr) is C(mail.pem).
            C(issuer) says who issues it, like C(keyops_issuer) of the role certify.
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
        description: The vault, as in the modules. Needed when anything is archived or a signing key is made.
        type: dict
      keyops_reason:
        description: Why the keys are needed. The agents decide by it.
        type: str
        required: true
      keyops_expires_in:
        description: How long the request is open.
        type: str
        default: 24h
      keyops_request_places:
        description: >-
          Asks for the lost keys of these places only, a list of key references, or a text with commas between them. The
          default is every lost key whose place C(keyops_keys) names.
        type: raw
      keyops_request_key_ids:
        description: Asks for these archived keys, lost or not.
        type: list
        elements: str
        default: []
      keyops_request_keys:
        description: Asks for these keys, each with C(key_id), the place C(key) that it goes to, and the C(pin) of its token.
        type: list
        elements: dict
        default: []
      keyops_request_all:
        description: Asks for every key that was ever archived for C(keyops_key_owner).
        type: bool
        default: false
      keyops_requester_key:
        description: Path of the requester's signing key on the host. It signs the request and the summary.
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
        description: The request whose keys are put back. The role finds the open one by itself.
        type: str
      keyops_recover_keys:
        description: Keys and places, as C(keys) of the module key_recovery, in place of those that the request names.
        type: list
        elements: dict
      keyops_recover_into:
        description: A folder for all keys of the request and their certificates, as C(into) of the module key_recovery.
        type: dict
      keyops_agent_files:
        description: Folder on the controller for agents who reach no vault, as C(agent_files) of the modules.
        type: str
      keyops_state_dir:
        description: Folder on the host for receipts. The default is that of the modules.
        type: path
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
