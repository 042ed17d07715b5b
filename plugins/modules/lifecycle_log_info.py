#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and verify the log of lifecycle events."""

from __future__ import annotations

DOCUMENTATION = r"""
module: lifecycle_log_info
short_description: Read and verify the log of lifecycle events
version_added: 1.0.0
description:
  - Runs on the controller only. Verifies the vault's entire event log and returns its events.
  - Each event contains the digest of the previous one. This reveals an event that was edited, removed or moved, but not
    a truncated log. Use O(expected_heads) to detect truncation. Receipts and approvals contain heads, and you can store
    RV(head) from earlier runs outside the vault.
options:
  signing_certificates:
    description:
      - Certificates of the event signers, in PEM format. A signed event must verify with one of them. Expired
        certificates are accepted.
      - If omitted, signatures are not verified.
    type: list
    elements: str
    default: []
  known_problems:
    description:
      - Problems to accept, identified by RV(problems[].mark). They are still reported, but do not make the log invalid.
      - A mark covers specific bytes at a specific position, so any later change there is a new problem. Truncation has
        no mark.
    type: list
    elements: str
    default: []
  since:
    description: Return only the events from this number onward. All events are still verified.
    type: int
    default: 1
  fail_on_problems:
    description: Fail if the log does not verify. RV(problems) and the other values are still returned.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.options.expected_heads
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_archive_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Verify the log against the head from the previous run
  keyops.lifecycle.lifecycle_log_info:
    vault:
      path: /srv/keyops/vault.db
    expected_heads:
      - number: 41
        digest: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
    since: 42
    fail_on_problems: true
  register: log

- name: Show what was refused since then
  ansible.builtin.debug:
    msg: "{{ log.events | selectattr('outcome', 'eq', 'refused') }}"
"""

RETURN = r"""
valid:
  description: Whether there are no problems.
  returned: when the log was read
  type: bool
id_file:
  description: File on the controller to which RV(head) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
head:
  description: >-
    The last event before any gap. Store it outside the vault and pass it to O(expected_heads) on the next run.
  returned: when the log was read
  type: dict
  contains:
    number:
      description: Number of the event, V(0) for an empty log.
      type: int
      returned: success
    digest:
      description: SHA-256 digest of the event, zeros for an empty log.
      type: str
      returned: success
problems:
  description: The verification failures in log order, followed by those that O(expected_heads) revealed.
  returned: when the log was read
  type: list
  elements: dict
  contains:
    kind:
      description:
        - V(unparsable) means that an event was edited, or that the object is not an event.
        - V(misplaced) means that an event is stored under another event's number, or that an object's name is not a
          valid event name.
        - V(signature) means that the signature does not verify with any of O(signing_certificates).
        - V(broken_chain) means that an event or the previous one was altered or replaced.
        - V(removed) means that events are missing from the middle of the log.
        - V(claimed_ahead) means that an event number was claimed out of sequence.
        - V(stranger) means that an entry among the events has a name that is not a valid object name.
        - V(cut_off) means that a previously seen head is missing or has changed.
      type: str
      returned: success
    number:
      description: Number of the event, or V(0) if the problem concerns no event.
      type: int
      returned: success
    text:
      description: A description of the problem.
      type: str
      returned: success
    mark:
      description: The value to use in O(known_problems). V(null) for V(cut_off).
      type: str
      returned: success
    known:
      description: Whether it is one of O(known_problems).
      type: bool
      returned: success
events:
  description: The readable events from O(since) onward.
  returned: when the log was read
  type: list
  elements: dict
  contains:
    number:
      description: Number of the event.
      type: int
      returned: success
    previous:
      description: SHA-256 digest of the previous event.
      type: str
      returned: success
    time:
      description: When it was written, UTC.
      type: str
      returned: success
      sample: "2026-01-31T12:00:00Z"
    actor:
      description: Who performed the action.
      type: str
      returned: success
    host:
      description: The host that the action concerned.
      type: str
      returned: success
    action:
      description:
        - What was done. The main actions on keys are V(provision), V(register), V(archive), V(certify), V(freeze),
          V(export) and V(deliver), and those of a recovery are V(request), V(approve) and V(recover).
        - For agents, they are V(hand_over), V(take_over), V(replace_agent), V(reshare), V(prove), V(retire_revision)
          and V(write_off).
        - For retention, they are V(decide), V(destroy), V(hold), V(lift_hold) and V(deposit).
        - For the vault, they are V(migrate), V(merge), V(accept_rollback) and V(accept_new_vault).
      type: str
      returned: success
      sample: archive
    outcome:
      description: One of V(success), V(refused), V(failed) and V(alarm).
      type: str
      returned: success
    on_keys:
      description: >-
        The affected keys, each with C(key_id) and C(detail). C(key_id) is empty if the key was refused before it could
        be read.
      type: list
      elements: dict
      returned: success
    detail:
      description: Further details of the event.
      type: str
      returned: success
    signed_by:
      description: >-
        Key ID of the signer, or empty for an unsigned event. It is verified only with O(signing_certificates).
      type: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.EXPECTED_HEADS,
    "signing_certificates": {"type": "list", "elements": "str", "default": []},
    "known_problems": {"type": "list", "elements": "str", "default": []},
    "since": {"type": "int", "default": 1},
    "fail_on_problems": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
