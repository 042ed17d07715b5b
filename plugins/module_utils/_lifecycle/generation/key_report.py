# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the result of private_key: the public facts of each key before and after, never key material."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TypedDict, cast

from ..._base import portability
from ..._base.host_task import FlowResult
from ..._pki.keys import pem
from ..._protocol.common import Diff
from ..._protocol.private_key import KeyDescription, ProvisionReply, Row
from ..key_access.key_files import NEW_MODE, choose_next_protection
from .store import ExistingKey, PlannedAction

#: By planned action, its name in the result.
_REPORTED_ACTIONS = {
    "create": "created",
    "keep": "kept",
    "adjust": "adjusted",
    "replace": "replaced",
    "remove": "removed",
    "none": "absent",
    "lose": "lost",
    "leave": "kept",
}
_NO_KEY = KeyDescription(
    key_id=None, algorithm=None, usage=None, public_key=None, encrypted=None, mode=None, owner=None, group=None
)
_DIFF_MEMBERS = ("key_id", "algorithm", "usage", "encrypted", "mode", "owner", "group", "object_id")


class _Protection(TypedDict):
    """The predicted octal mode, owner and group of a key file."""

    mode: str
    owner: str
    group: str


@dataclass(frozen=True)
class Outcome:
    """One key's result row, and its facts before and after for the diff."""

    row: Row
    before: dict[str, object]
    after: dict[str, object]


def report_applied(decision: PlannedAction, current_key: ExistingKey | None) -> Outcome:
    """Return a key's entry in ``results`` and its diff, after its planned action. A removed key is shown as it was."""
    described_key = decision.existing if decision.action == "remove" else current_key
    return _build_outcome(decision, _describe_key(described_key))


def report_predicted(decision: PlannedAction) -> Outcome:
    """Predict a key's entry in ``results`` and its diff after its planned action. A new key has no key ID yet."""
    facts = _describe_key(decision.existing)
    if decision.action in ("create", "replace", "adjust"):
        facts = _predict_facts(decision, facts)
    return _build_outcome(decision, facts)


def _predict_facts(decision: PlannedAction, before: KeyDescription) -> KeyDescription:
    """Predict a key's algorithm, usage and file or token attributes after its planned action."""
    spec = decision.spec
    is_new = decision.action != "adjust"
    after = before.copy()
    if is_new:
        after["key_id"] = None
        after["public_key"] = None
        after["algorithm"] = spec.new_algorithm
        after["usage"] = spec.usage
        after.update(cast(KeyDescription, spec.details))

    if not spec.kind.capabilities.has_permissions:
        return after

    if is_new:
        after["encrypted"] = spec.passphrase is not None
    protection = _predict_mode_and_owner(decision)
    after["mode"] = protection["mode"]
    after["owner"] = protection["owner"]
    after["group"] = protection["group"]
    return after


def _predict_mode_and_owner(decision: PlannedAction) -> _Protection:
    """Predict a key file's mode, owner and group after its planned action."""
    spec = decision.spec
    file = decision.existing.file if decision.existing else None
    if file is None:
        mode = spec.mode or NEW_MODE
        owner = portability.get_user_name(os.geteuid())
        group = portability.get_group_name(os.getegid())
    elif decision.action == "adjust":
        mode = spec.mode or file.mode
        owner = file.owner
        group = file.group
    else:
        protection = choose_next_protection(file, spec.mode, spec.owner, spec.group)
        mode = protection["mode"]
        owner = file.owner if protection["owner"] else portability.get_user_name(os.geteuid())
        group = file.group if protection["group"] else portability.get_group_name(os.getegid())
    return {"mode": f"{mode:04o}", "owner": spec.owner or owner, "group": spec.group or group}


def report_unchanged(decision: PlannedAction) -> Row:
    """Return the entry in ``results`` for a key whose planned action has not been applied."""
    action = "none" if decision.existing is None else "keep"
    return _build_result_row(decision, _describe_key(decision.existing), action)


def build_result(outcomes: Sequence[Outcome]) -> FlowResult[ProvisionReply | None, Row]:
    """Combine the result entries and diffs of all keys into the module's result."""
    rows = []
    diff = []
    for outcome in outcomes:
        rows.append(outcome.row)
        if outcome.row["changed"]:
            key = outcome.row["key"]
            diff.append(Diff(before_header=key, after_header=key, before=outcome.before, after=outcome.after))
    return FlowResult(bool(diff), rows, diff=diff)


def _build_outcome(decision: PlannedAction, facts: KeyDescription) -> Outcome:
    """Return a key's entry in ``results`` and its diff; ``facts`` describes the key after its planned action."""
    before = {}
    if decision.existing is not None:
        before = _select_facts_for_diff(_describe_key(decision.existing))
    after = {}
    if decision.action not in ("remove", "none", "lose"):
        after = _select_facts_for_diff(facts)
    return Outcome(_build_result_row(decision, facts, decision.action), before, after)


def _build_result_row(decision: PlannedAction, facts: KeyDescription, action: str) -> Row:
    """Return a key's entry in the module's ``results``."""
    changed = action not in ("keep", "none", "lose", "leave")
    state = decision.spec.state
    return {"key": decision.spec.key, "state": state, "changed": changed, "action": _REPORTED_ACTIONS[action], **facts}


def _describe_key(existing: ExistingKey | None) -> KeyDescription:
    """Return a key's ID, algorithm, usage, public key and file or token attributes; all None without a key."""
    facts = _NO_KEY.copy()
    if existing is None:
        return facts
    facts["key_id"] = existing.facts.key_id
    facts["algorithm"] = existing.facts.algorithm
    facts["usage"] = existing.usage
    facts["public_key"] = pem.write("PUBLIC KEY", existing.facts.public_key).decode("ascii")
    facts["encrypted"] = existing.encrypted
    facts.update(cast(KeyDescription, existing.details))
    if existing.file is None:
        return facts
    facts["mode"] = f"{existing.file.mode:04o}"
    facts["owner"] = existing.file.owner
    facts["group"] = existing.file.group
    return facts


def _select_facts_for_diff(facts: Mapping[str, object]) -> dict[str, object]:
    """Return the entries of a key's description that Ansible's diff shows, such as key ID and mode."""
    return {name: facts[name] for name in _DIFF_MEMBERS if name in facts}
