# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key reports: facts of each key before and after, and never material."""

from __future__ import annotations

import grp
import os
import pwd
from collections.abc import Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import Decision, ExistingKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    NEW_MODE,
    choose_next_protection,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem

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
_NOTHING = dict.fromkeys(("key_id", "algorithm", "usage", "public_key", "encrypted", "mode", "owner", "group"))
_DIFF = ("key_id", "algorithm", "usage", "encrypted", "mode", "owner", "group", "object_id")


@dataclass(frozen=True)
class Outcome:
    """One key's result row, and its facts before and after for the diff."""

    row: dict
    before: dict
    after: dict


def report_done(decision: Decision, existing: ExistingKey | None) -> Outcome:
    """The outcome of what was done; ``existing`` is the key that exists now."""
    return _make_outcome(decision, _describe_key(decision.existing if decision.action == "remove" else existing))


def report_predicted(decision: Decision) -> Outcome:
    """The outcome that a run without check mode would have. A key that does not exist yet has no key ID."""
    if decision.action not in ("create", "replace", "adjust"):
        return _make_outcome(decision, _describe_key(decision.existing))
    before = _describe_key(decision.existing)
    return _make_outcome(decision, {**before, **_predict_facts(decision, before)})


def _predict_facts(decision: Decision, before: dict) -> dict:
    wish = decision.wish
    after: dict = {}
    if decision.action != "adjust":
        after.update(key_id=None, public_key=None, algorithm=wish.new_algorithm, usage=wish.usage)
    if wish.token is not None:
        object_id = wish.token.uri.object_id
        return {**after, "object_id": object_id.hex() if object_id else None}
    if decision.action != "adjust":
        after["encrypted"] = wish.passphrase is not None
    return {**after, **_predict_protection(decision)}


def _predict_protection(decision: Decision) -> dict:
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


def report_unchanged(decision: Decision) -> dict:
    """The row of a key when nothing was done yet."""
    return _make_row(decision, _describe_key(decision.existing), "none" if decision.existing is None else "keep")


def make_result(outcomes: Sequence[Outcome], warnings: list[str]) -> FlowResult:
    """The result of all keys."""
    rows = [outcome.row for outcome in outcomes]
    diff = [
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


def _make_outcome(decision: Decision, facts: dict) -> Outcome:
    before = {} if decision.existing is None else _show(_describe_key(decision.existing))
    after = {} if decision.action in ("remove", "none", "lose") else _show(facts)
    return Outcome(_make_row(decision, facts, decision.action), before, after)


def _make_row(decision: Decision, facts: dict, action: str) -> dict:
    changed = action not in ("keep", "none", "lose")
    state = decision.wish.state
    return {"key": decision.wish.key, "state": state, "changed": changed, "action": _WORDS[action], **facts}


def _describe_key(existing: ExistingKey | None) -> dict:
    if existing is None:
        return dict(_NOTHING)
    facts = {
        "key_id": existing.facts.key_id,
        "algorithm": existing.facts.algorithm,
        "usage": existing.usage,
        "public_key": pem.write("PUBLIC KEY", existing.facts.public_key).decode("ascii"),
        "encrypted": existing.encrypted,
    }
    if existing.file is None:
        return {**_NOTHING, **facts, "object_id": existing.token.private.object_id}
    return {**facts, "mode": f"{existing.file.mode:04o}", "owner": existing.file.owner, "group": existing.file.group}


def _show(facts: dict) -> dict:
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
