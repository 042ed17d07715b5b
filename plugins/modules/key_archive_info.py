#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Look up archived keys in the vault."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_archive_info
short_description: Look up archived keys in the vault
version_added: 1.0.0
description:
  - Runs on the controller only. Returns the public facts about archived keys and any problems with their records. It
    returns no ciphertext.
  - A key is archived if the vault has a valid record of it. Only a host's receipt shows which revision belongs to that
    host.
options:
  keys:
    description:
      - The keys to look up. Keys that the vault does not know are in the results as well.
      - Without it, all archived keys are looked up.
    type: list
    elements: dict
    suboptions:
      key_id:
        description: The key ID.
        type: str
        required: true
  request_id:
    description:
      - Look up the keys in this recovery request. The request must be signed by its requester and match this ID, which
        commits to its entire content.
      - Mutually exclusive with O(keys).
    type: str
  key_owner:
    description: Only keys with a revision that belongs to this person or service.
    type: str
  limit:
    description: Return at most this many keys. RV(complete) says whether there are more.
    type: int
  after:
    description: >-
      If O(keys) is omitted, return only keys whose ID sorts after this one. To get the next page, pass the last key ID
      of the previous results.
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_archive
  - module: keyops.lifecycle.recovery_request
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Find the archived keys of a mail server
  keyops.lifecycle.key_archive_info:
    vault:
      path: /srv/keyops/vault.db
    key_owner: mail.example.com
  register: archive

- name: Show those that are not frozen
  ansible.builtin.debug:
    msg: "{{ archive.results | rejectattr('frozen') | map(attribute='key_id') }}"

- name: Check whether a key is archived
  keyops.lifecycle.key_archive_info:
    vault:
      path: /srv/keyops/vault.db
    keys:
      - key_id: 3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b8551
"""

RETURN = r"""
results:
  description: One item per key, in the order of O(keys), or sorted by key ID.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    archived:
      description: Whether the vault has a valid record of the key.
      type: bool
      returned: success
    number:
      description: >-
        Number of the latest revision. This and the following facts of a revision are V(null) for a key that is
        not archived.
      type: int
      returned: success
    key_owner:
      description: The person or service that the key belongs to.
      type: str
      returned: success
    usage:
      description: The key's usage.
      type: str
      returned: success
      sample: key_transport
    algorithm:
      description: The key's algorithm.
      type: str
      returned: success
      sample: rsa-3072
    host:
      description: Inventory name of the host that it was archived from.
      type: str
      returned: success
    place:
      description: Key reference on that host.
      type: str
      returned: success
    created:
      description: When the revision was created, UTC.
      type: str
      returned: success
      sample: "2026-01-31T12:00:00Z"
    sealed_key:
      description: SHA-256 digest of the sealed key. The host's receipt contains the same digest.
      type: str
      returned: success
    wrapping:
      description: The mechanism with which the token wrapped the key. Empty for a key from a file.
      type: str
      returned: success
      sample: aes-kwp
    groups:
      description: The recovery groups that can recover the key.
      type: list
      elements: dict
      returned: success
      contains:
        name:
          description: Name of the group.
          type: str
          returned: success
        threshold:
          description: Number of agents who must approve.
          type: int
          returned: success
        agents:
          description: >-
            The agents, each with RV(results[].groups[].agents[].name) and
            RV(results[].groups[].agents[].agent_id).
          type: list
          elements: dict
          returned: success
          contains:
            name:
              description: Name of the agent.
              type: str
              returned: success
            agent_id:
              description: Key ID of the agent's encryption certificate.
              type: str
              returned: success
    revisions:
      description: The facts of every valid revision, the latest one last.
      type: list
      elements: dict
      returned: success
    certificates:
      description:
        - All certificates (PEM) in the valid revisions, newest first. Each matches this key, but is not otherwise
          validated.
      type: list
      elements: str
      returned: success
    frozen:
      description: >-
        Whether the key is frozen, because the vault holds evidence that it signed, and it has not been unfrozen.
      type: bool
      returned: success
    freeze_reason:
      description: Why it is frozen.
      type: str
      returned: success
    freeze_id:
      description: >-
        The ID that covers all current freezes of the key, unless every revision is unfrozen. Agents need it for
        C(keyops-agent).
      type: str
      returned: success
    lifted_for:
      description: Numbers of the revisions that are unfrozen, if others remain frozen.
      type: list
      elements: int
      returned: success
    registered_as_signing:
      description: >-
        Whether the key is in the signing register, which is an alarm condition for an archived key. V(null) if the
        credential is not allowed to read the register, as with the duty C(restorer).
      type: bool
      returned: success
    requested_place:
      description: With O(request_id), the key's destination in the recovery request, or V(null) if there is none.
      type: str
      returned: success
    problems:
      description: >-
        Invalid records, freezes and unfreeze approvals of this key, and records with unreadable agent certificates.
        Each item has C(path) and C(text).
      type: list
      elements: dict
      returned: success
key_owner:
  description: The owner that O(key_owner) means, which for a person's address is their ID. Null without that option.
  returned: success
  type: str
  version_added: 1.4.0
complete:
  description: Whether all matching keys were returned. V(false) if O(limit) truncated the results.
  returned: success
  type: bool
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "keys": {
        "type": "list",
        "elements": "dict",
        "no_log": False,
        "options": {"key_id": {"type": "str", "required": True}},
    },
    "request_id": {"type": "str"},
    "key_owner": {"type": "str", "no_log": False},
    "limit": {"type": "int"},
    "after": {"type": "str"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
