# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read from a host's variables how the playbook compromise has failed to replace its keys."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._ansible.failures import Failure

#: The cause for a host that has not failed, but has never returned from the user's own tasks.
ENDED_BY_OWN_TASK = (
    "one of your own tasks has ended this host or its play, so the replacement was not confirmed. Use 'when' instead "
    "of 'meta: end_host', 'end_batch' or 'end_play' in your tasks, such as those in keyops_rotation_notify"
)


def describe(variables: Mapping[str, Any]) -> dict[str, object]:
    """Return the members that are passed to key_compromise together with a host's search.

    ``awaited_requests`` has the CA's reference by key, if all keys that have failed only wait for an approval.
    ``doubts`` has a message for each key whose services may still use the stolen one.
    ``failed_keys`` lists the keys that have failed, if the work on all others has reached its end.
    """
    members = {"failure": read(variables)}
    rotation = variables.get("keyops_rotation") or {}
    outcomes = rotation.get("outcomes") or {}
    references = {key: outcome.get("awaited_request") for key, outcome in outcomes.items() if outcome["error"]}
    if references and all(references.values()):
        members["awaited_requests"] = references
    doubts = {key: outcome["doubt"] for key, outcome in outcomes.items() if outcome.get("doubt")}
    doubts.update((rotation.get("services") or {}).get("_doubts", {}))
    if doubts:
        members["doubts"] = doubts
    failed = {key for key, outcome in outcomes.items() if outcome["error"]}
    failed.update((rotation.get("services") or {}).get("errors", ()))
    if failed and rotation.get("fails_later"):
        members["failed_keys"] = sorted(failed)
    return members


def read(variables: Mapping[str, Any]) -> object:
    """Return why a host's keys were not replaced, or an empty string. Ansible does not rescue an unreachable host."""
    rotation = variables.get("keyops_rotation") or {}
    if rotation.get("unreachable"):
        return rotation.get("msg") or "it became unreachable"
    return Failure.read({"msg": variables.get("__keyops_failure")}).message
