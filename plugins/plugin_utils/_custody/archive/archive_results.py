# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the outcome of key_archive from its decisions and the records that it wrote."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base import remedies
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.common import Diff, TaskResult
from ....module_utils._protocol.key_archive import MatchRow, Row
from ..._ansible.failures import Failure
from ..._ansible.outcomes import Outcome
from .archive_decisions import SIGNING_REFUSALS, ArchiveDecision

#: The maximum number of keys that a warning names.
#: The refusals of a key that must stay out of the vault.
_FINAL_REFUSALS = SIGNING_REFUSALS | {"DestroyedRefused"}
_MAX_NAMED_KEYS = 5


@dataclass(frozen=True)
class Archived(Outcome[Row]):
    """The outcome of archiving.

    Attributes:
        recipients: By the ``key`` of each age identity file, the recipients of its archived identities. It is None
            without such a file, because the module's result then lacks this member.
        has_only_new_certificates: For each key that has got a record, whether nothing but its certificates is new.
        matches: What each pattern has matched.
    """

    recipients: Mapping[str, list[str]] | None = None
    has_only_new_certificates: Mapping[str, bool] = field(default_factory=dict)
    matches: Sequence[MatchRow] = ()

    def merge(self, later: Archived) -> Archived:
        """Return one outcome for two attempts, without a failure."""
        recipients = {**(self.recipients or {}), **(later.recipients or {})}
        merged = super().merge(later)
        changes = self.join_changes(later)
        matches = later.matches or self.matches
        return replace(merged, recipients=recipients or None, has_only_new_certificates=changes, matches=matches)

    def join_changes(self, later: Archived) -> dict[str, bool]:
        """Return ``has_only_new_certificates`` for this attempt and a later one."""
        joined = dict(self.has_only_new_certificates)
        for key, is_only in later.has_only_new_certificates.items():
            joined[key] = is_only and joined.get(key, True)
        return joined

    def build_result(self) -> TaskResult:
        """Return the return values of key_archive."""
        result = super().build_result()
        if self.recipients is not None:
            result["recipients"] = dict(self.recipients)
        if self.matches:
            result["matches"] = list(self.matches)
        return result


def describe_skipped(refused: list[ArchiveDecision]) -> Message:
    """Return the message about keys that may not be archived, for a task that continues without them."""
    names = [f"{decision.row['key']} ({get_refusal_class(decision)})" for decision in refused]
    named = join_first(names, _MAX_NAMED_KEYS)
    cause = f"{len(refused)} key(s) were refused and are not archived: {named}; see results for the reasons"
    return Message("refused-keys-skipped", cause, _collect_steps(refused))


def describe_refused_predecessor(decision: ArchiveDecision) -> Message:
    """Return the message about an old key, left by a key rotation, that may not be archived."""
    key = decision.row["key"]
    place = key.partition("?")[0]
    reason = _get_refusal_message(decision)
    cause = f"{key}: this old key is not archived to today's agents, and may be the only copy: {reason}"
    steps = _collect_steps([decision])
    if decision.row["signing_usage"] or get_refusal_class(decision) in _FINAL_REFUSALS:
        return Message("old-key-stays-unarchived", cause, steps, place, decision.key_id)
    remedy = offer("Correct that, or move the key to a safe location outside its item's directory", "correct") + steps
    return Message("old-key-refused", cause, remedy, place, decision.key_id)


def _collect_steps(refused: Iterable[ArchiveDecision]) -> Remedy:
    """Return the steps of these keys' refusals, whose messages have their text."""
    return Remedy(steps=tuple(remedies.list_steps(remedies.read(decision.refusal or {}) for decision in refused)))


def get_refusal_class(decision: ArchiveDecision) -> str:
    """Return the name of the error class with which archiving a key was refused, or an empty string."""
    return str(decision.refusal["class"]) if decision.refusal else ""


def _get_refusal_message(decision: ArchiveDecision) -> str:
    """Return the message that explains why a key may not be archived, or an empty string."""
    return decision.refusal["message"] if decision.refusal else ""


def build_refused_outcome(decisions: list[ArchiveDecision], refused: list[ArchiveDecision]) -> Archived:
    """Return the outcome of a task that fails because some keys may not be archived. It gives the reason for each."""
    classes = sorted({get_refusal_class(decision) for decision in refused})
    error_class = classes[0] if len(classes) == 1 else "ArchiveRefusal"
    reasons = "; ".join(f"{decision.row['key']}: {_get_refusal_message(decision)}" for decision in refused)
    if any(decision.is_alarm or get_refusal_class(decision) == "DestroyedRefused" for decision in refused):
        remedy = f"To replace a key of keyops_keys, run {APPLY.playbook} with its key ID in keyops_rotate_key_ids"
        reasons = f"{reasons.rstrip('.')}. {remedy}"

    rows = []
    for decision in decisions:
        state = "refused" if decision.refusal else "not archived"
        rows.append(_build_row(decision, state))
    message = f"{len(refused)} of {len(decisions)} keys may not be archived, so none was: {reasons}"
    return Archived(rows=rows, failure=Failure(message, error_class, remedies=_collect_steps(refused).steps))


def describe_refused_identities(refused: list[ArchiveDecision]) -> Failure:
    """Return the failure for refused age identities, which do not stop the others in their files."""
    reasons = "; ".join(f"{decision.row['key']}: {_get_refusal_message(decision)}" for decision in refused)
    remedy = "Move each such line to a file that is not archived"
    if any(decision.is_alarm for decision in refused):
        remedy += (
            f". So that it does not count as lost, run {APPLY.name} once with the item {{key: LOCATION, state: absent}}"
        )
    moves = [offer(remedy, "move_identity", key=decision.row["key"]) for decision in refused]
    message = remedies.format_line(f"Not archived, although any other identities were: {reasons}", Remedy(remedy))
    steps = remedies.list_steps([_collect_steps(refused), *moves])
    return Failure(message, get_refusal_class(refused[0]), remedies=steps)


def build_outcome(decisions: list[ArchiveDecision], written: dict[str, Record]) -> Archived:
    """Return the outcome, with a row per key and a diff per changed archive.

    Args:
        written: The archive records that the task has stored, by key ID.
    """
    rows = []
    diffs = []
    has_only_new_certificates = {}
    for decision in decisions:
        revision = written.get(decision.key_id, decision.revision)
        row = _build_row(decision, _get_reported_state(decision), revision, changed=decision.state == "seal")
        rows.append(row)
        if row["changed"]:
            diffs.append(_build_diff(row, decision.outdated))
            has_only_new_certificates[row["key"]] = list(decision.outdated) == ["certificates"]
    # pylint: disable-next=redundant-keyword-arg
    return Archived(bool(diffs), rows, diffs, has_only_new_certificates=has_only_new_certificates)


def _get_reported_state(decision: ArchiveDecision) -> str:
    """Return a key's ``state`` in the result of key_archive: ``archived``, ``refused``, ``lost`` or ``unknown``.

    ``lost`` means missing from the host. ``unknown`` is for a key in check mode that has no usage yet.
    """
    if decision.state != "seal":
        return decision.state
    # In check mode, a key that does not exist yet and has no declared usage may still be refused.
    return "archived" if decision.row["usage"] else "unknown"


def _build_row(decision: ArchiveDecision, state: str, revision: Record | None = None, changed: bool = False) -> Row:
    """Return one key's entry in the ``results`` of the module key_archive. ``revision`` is its archive record."""
    return {
        "key": decision.row["key"],
        "key_id": decision.row["key_id"],
        "usage": decision.row["usage"],
        "algorithm": decision.row["algorithm"],
        "state": state,
        "changed": changed,
        "refusal": decision.refusal,
        "alarm": decision.is_alarm,
        "record": revision.number if revision else None,
        "sealed_key": revision.sealed_key if revision else None,
    }


def _build_diff(row: Row, outdated: tuple[str, ...]) -> Diff:
    """Return the Ansible diff of a key's archive. ``outdated`` names the settings in which an earlier one differed."""
    title = f"{row['key']} (archive)"
    before: dict[str, object] = {"archived": False}
    if outdated:
        before = {"archived": True, "outdated": list(outdated)}

    archived = True if row["state"] == "archived" else row["state"]
    after = {"archived": archived, "key_id": row["key_id"], "usage": row["usage"]}
    return {"before_header": title, "after_header": title, "before": before, "after": after}
