#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Request the recovery of archived keys."""

from __future__ import annotations

DOCUMENTATION = r"""
module: recovery_request
short_description: Request the recovery of archived keys
version_added: 1.0.0
description:
  - Runs on the owner's host. Generates an ephemeral key there, to which the agents encrypt their shares, and creates a
    recovery request that the requester signs. If keys are recovered to a token, that token generates a second ephemeral
    key.
  - RV(request_id) commits to the entire request, including the ephemeral key. Give it and the name of the key owner to
    the agents out of band, for example by telephone, in a ticket or in person. They verify both.
  - If a destination file cannot take its key now, the task warns, and still creates the request.
  - A second run with the same options returns the pending request instead of creating a new one.
options:
  keys:
    description:
      - The keys to request.
      - If omitted, the request covers every key that was ever archived for O(key_owner), from any host. This key
        history is needed to read old mail and files. One approval per agent covers all of it. Disk keys are skipped
        with a warning. Frozen keys are skipped too, and fail the run at its end.
    type: list
    elements: dict
    suboptions:
      key_id:
        description: The key ID, see M(keyops.lifecycle.key_archive_info).
        type: str
        required: true
      key:
        description:
          - The destination of the key, an absolute path or a C(pkcs11:) URI. The agents see it, and
            M(keyops.lifecycle.key_recovery) refuses any other destination.
          - If omitted, the key can be recovered to any file. One request cannot name more than one token.
          - A disk key requires a path.
          - If the URI has no C(object), the key gets its original label.
        type: str
      pin:
        description: User PIN of the token in O(keys[].key). Alternatively, use C(pin-source=file:) in the URI.
        type: str
      extractable:
        description: >-
          Whether M(keyops.lifecycle.key_recovery) will be given this option. Otherwise a destination on a token causes
          a warning.
        type: bool
        default: false
        version_added: 1.2.0
      through_memory:
        description:
          - If the token cannot unwrap keys, decrypt the key in the host's memory, and import it as unextractable.
          - For a key that a token has wrapped, every approving agent must then set C(allow_file).
        type: bool
        default: false
        version_added: 1.3.0
  pins_from:
    description: >-
      Items with the PINs for those of O(keys) that have none. A PIN applies to its own location, and to that key's
      successor and predecessors.
    type: list
    elements: dict
    version_added: 1.2.0
    suboptions:
      key:
        description: A key reference.
        type: str
      pin:
        description: User PIN of its token.
        type: str
      extractable:
        description: As O(keys[].extractable), for the same keys as the PIN.
        type: bool
        default: false
      through_memory:
        description: As O(keys[].through_memory), for the same keys as the PIN.
        type: bool
        default: false
        version_added: 1.3.0
      key_id:
        description: Ignored, so that items in the form of O(keys) are accepted.
        type: str
  key_owner:
    description:
      - The person or service that the keys belong to, as archived. Required unless O(disk) is set.
      - An address that only one person in C(keyops_people) has had means that person's ID, unless it owns keys itself.
    type: str
  disk:
    description:
      - Request the disk key of a LUKS volume instead of O(keys). Give the inventory name of the volume's host, the
        volume's UUID, both as V(HOST:UUID), or a key ID. That host is not contacted.
      - If several volumes match, the task fails and lists them. A key that is not known to unlock its volume is
        requested with a warning.
    type: str
    version_added: 1.1.0
  destination:
    description: The absolute path on this host to which the key of O(disk) is recovered. Required with O(disk).
    type: str
    version_added: 1.1.0
  email:
    description: >-
      Without O(keys), request only those of the owner's keys that have a certificate for this email address. Use it for
      keys of several people that were archived for one owner, such as an enrolment station.
    type: str
    version_added: 1.1.0
  reason:
    description: >-
      Why the keys are needed. It is shown to the agents, and must be one line of at most 500 characters without control
      characters.
    type: str
    required: true
  expires_in:
    description: How long the request is valid, for example V(30min), V(24h) or V(7d). The maximum is 90 days.
    type: str
    default: 24h
  signing_key:
    description: >-
      Key reference of the requester's signing key on this host, in a file or on a token such as a smart card. It signs
      the request. It must not be a recovery agent's key, or be stored on the destination token.
  signing_certificate:
    description: The requester's certificate, as PEM text or as an absolute path on this host.
    type: str
    required: true
  _reads_policy:
    description: Internal. Read C(keyops_policy) instead of O(policy), so that a missing file only warns.
    type: bool
    version_added: 1.4.0
  _listed_keys:
    description: Internal. The locations of the host's items. If it is set, the result has the steps for other keys.
    type: list
    elements: str
    version_added: 1.6.0
  _listed_patterns:
    description: Internal. The directory and C(match) of the host's items that have one. Their files count as listed.
    type: list
    elements: str
    version_added: 1.6.0
  _requested_owners:
    description: Internal. The owners of all requests that the role creates in this run.
    type: list
    elements: str
    version_added: 2.0.0
extends_documentation_fragment:
  - keyops.lifecycle.options.letters
  - keyops.lifecycle.options.recovery_policy
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_recovery
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Request a lost key
  keyops.lifecycle.recovery_request:
    vault:
      path: /srv/keyops/vault.db
    keys:
      - key_id: 3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b8551
    key_owner: mail.example.com
    reason: The disk of mail.example.com failed, ticket 4711
    expires_in: 8h
    signing_key: /etc/keyops/requester.key
    signing_certificate: /etc/keyops/requester.pem
  register: request

- name: Request an owner's entire key history
  keyops.lifecycle.recovery_request:
    vault:
      path: /srv/keyops/vault.db
    key_owner: alice@example.com
    reason: Alice has left, her mail is needed, ticket 4712
    signing_key: /etc/keyops/requester.key
    signing_certificate: /etc/keyops/requester.pem
  register: history

- name: Show the ID that the agents must verify
  ansible.builtin.debug:
    var: request.request_id
"""

RETURN = r"""
letter_lines:
  description: Which letters to send to whom, and where the replies belong. The wording may change.
  returned: with O(letters), unless check mode only predicts the request
  type: list
  elements: str
  version_added: 1.2.0
id_file:
  description: File on the controller to which RV(request_id) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
request_id:
  description: The ID to give to the agents out of band. Empty in check mode if a request would be created.
  returned: success
  type: str
key_owner:
  description: The owner that the request names.
  returned: success
  type: str
  version_added: 1.1.0
volumes:
  description: The LUKS volumes whose disk keys are requested, each with its UUID and host.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
expires:
  description: When the request expires (UTC).
  returned: success
  type: str
  sample: "2026-01-31T12:00:00Z"
results:
  description: One item per requested key, sorted by key ID.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.POLICY,
    **option_specs.STATE_DIR,
    **option_specs.LETTERS,
    **option_specs.RECOVERY_REQUEST_KEYS,
    "pins_from": {
        "type": "list",
        "elements": "dict",
        "no_log": False,
        "options": {**option_specs.RECOVERY_REQUEST_KEYS["keys"]["options"], "key_id": {"type": "str"}},
    },
    "key_owner": {"type": "str", "no_log": False},
    "disk": {"type": "str"},
    "destination": {"type": "str"},
    "email": {"type": "str"},
    "reason": {"type": "str", "required": True},
    "expires_in": {"type": "str", "default": "24h"},
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_key_pin": {"type": "str", "no_log": True},
    "signing_certificate": {"type": "str", "required": True},
    "_reads_policy": {"type": "bool"},
    "_listed_keys": {"type": "list", "elements": "str", "no_log": False},
    "_listed_patterns": {"type": "list", "elements": "str"},
    "_requested_owners": {"type": "list", "elements": "str"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import recovery_request

    run_module(ARGUMENT_SPEC, recovery_request.run)


if __name__ == "__main__":
    main()
