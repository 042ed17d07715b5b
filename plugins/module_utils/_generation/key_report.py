# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key reports: facts of each key before and after, and never material."""

from __future__ import annotations

import grp
import os
import pwd
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import Decision, ExistingKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    NEW_MODE,
    choose_next_protection,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key import (
    KeyDescription,
    ProvisionReply,
    Row,
)

#: What the result calls that which was decided.
_WORDS = {
    "create": "created",
    "keep": "kept",
    "adjust": "adjusted",
    "replace": "replaced",
    "remove": "removed",
    "none": "absent",
    "lose": "lost",
}
_NOTHING = KeyDescription(
    key_id=None, algorithm=None, usage=None, public_key=None, encrypted=None, mode=None, owner=None, group=None
)
_DIFF = ("key_id", "algorithm", "usage", "encrypted", "mode", "owner", "group", "object_id")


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


def report_done(decision: Decision, existing: ExistingKey | None) -> Outcome:
    """The outcome of what was done; ``existing`` is the key that exists now."""
    return _make_outcome(decision, _describe_key(decision.existing if decision.action == "remove" else existing))


def report_predicted(decision: Decision) -> Outcome:
    """The outcome that a run without check mode would have. A key that does not exist yet has no key ID."""
    if decision.action not in ("create", "replace", "adjust"):
        return _make_outcome(decision, _describe_key(decision.existing))
    before = _describe_key(decision.existing)
    return _make_outcome(decision, _predict_facts(decision, before))


def _predict_facts(decision: Decision, before: KeyDescription) -> KeyDescription:
    wish = decision.wish
    after = before.copy()
    if decision.action != "adjust":
        after["key_id"] = None
        after["public_key"] = None
        after["algorithm"] = wish.new_algorithm
        after["usage"] = wish.usage
    if wish.token is not None:
        object_id = wish.token.uri.object_id
        after["object_id"] = object_id.hex() if object_id else None
        return after
    if decision.action != "adjust":
        after["encrypted"] = wish.passphrase is not None
    protection = _predict_protection(decision)
    after["mode"] = protection["mode"]
    after["owner"] = protection["owner"]
    after["group"] = protection["group"]
    return after


def _predict_protection(decision: Decision) -> _Protection:
    wish = decision.wish
    file = decision.existing.file if decision.existing else None
    if file is None:
        mode = wish.mode or NEW_MODE
        owner = _name_user()
        group = identify_group()
    elif decision.action == "adjust":
        mode = wish.mode or file.mode
        owner = file.owner
        group = file.group
    else:
        protection = choose_next_protection(file, wish.mode, wish.owner, wish.group)
        mode = protection["mode"]
        owner = file.owner if protection["owner"] else _name_user()
        group = file.group if protection["group"] else identify_group()
    return {"mode": f"{mode:04o}", "owner": wish.owner or owner, "group": wish.group or group}


def report_unchanged(decision: Decision) -> Row:
    """The row of a key when nothing was done yet."""
    return _make_row(decision, _describe_key(decision.existing), "none" if decision.existing is None else "keep")


def make_result(outcomes: Sequence[Outcome], warnings: list[str]) -> FlowResult[ProvisionReply | None, Row]:
    """The result of all keys."""
    rows = [outcome.row for outcome in outcomes]
    diff: list[Diff] = [
        {
            "before_header": outcome.row["key"],
            "after_header": outcome.row["key"],
            "before": outcome.before,
            "after": outcome.after,
        }
        for outcome in outcomes
        if outcome.row["changed"]
    ]
    return FlowResult(any(row["changed"] for row in rows), rows, diff=diff, warnings=warnings)


def _make_outcome(decision: Decision, facts: KeyDescription) -> Outcome:
    before = {} if decision.existing is None else _show(_describe_key(decision.existing))
    after = {} if decision.action in ("remove", "none", "lose") else _show(facts)
    return Outcome(_make_row(decision, facts, decision.action), before, after)


def _make_row(decision: Decision, facts: KeyDescription, action: str) -> Row:
    changed = action not in ("keep", "none", "lose")
    state = decision.wish.state
    return {"key": decision.wish.key, "state": state, "changed": changed, "action": _WORDS[action], **facts}


def _describe_key(existing: ExistingKey | None) -> KeyDescription:
    facts = _NOTHING.copy()
    if existing is None:
        return facts
    facts["key_id"] = existing.facts.key_id
    facts["algorithm"] = existing.facts.algorithm
    facts["usage"] = existing.usage
    facts["public_key"] = pem.write("PUBLIC KEY", existing.facts.public_key).decode("ascii")
    facts["encrypted"] = existing.encrypted
    if existing.file is None:
        facts["object_id"] = existing.token.private.object_id
        return facts
    facts["mode"] = f"{existing.file.mode:04o}"
    facts["owner"] = existing.file.owner
    facts["group"] = existing.file.group
    return facts


def _show(facts: Mapping[str, object]) -> dict[str, object]:
    return {name: facts[name] for name in _DIFF if name in facts}


def _name_user() -> str:
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        return str(os.geteuid())


def identify_group() -> str:
    try:
        return grp.getgrgid(os.getegid()).gr_name
    except KeyError:
        return str(os.getegid())
