# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The outcome of the operations in one pass (provisioning_pass.py), and the return values for it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base.errors import KeyLost
from ....module_utils._protocol import csr, key_archive, key_certificate, private_key
from ....module_utils._protocol.common import ErrorRow, TaskResult
from ..._ansible.failures import Failure, FailureValues
from ..._ansible.outcomes import Outcome
from ..._custody.archive.archive_results import Archived
from ..operations.certification import Certified
from ..operations.isolation import Isolated


class GeneratedValues(FailureValues, total=False):
    """The result of private_key."""

    results: list[private_key.Row]


class ArchivedValues(FailureValues, total=False):
    """The result of key_archive."""

    results: list[key_archive.Row]
    matches: list[key_archive.MatchRow]


class RequestedValues(FailureValues, total=False):
    """The result of csr."""

    results: list[csr.Row]


class CertifiedValues(FailureValues, total=False):
    """The result of key_certificate."""

    results: list[key_certificate.Row]
    waiting: list[key_certificate.WaitingRow]


@dataclass
class PassOutcome:
    """The outcome of each operation; None if a fatal failure has stopped the pass before it.

    Attributes:
        further: The outcomes of checks and moves around the pass, which have no return value of their own.
        errors: By key reference, the first problem of each key that has failed.
        fatal: The outcome that has stopped the pass, if any.
        refused_clones: The keys whose error is that they are another host's.
    """

    generated: Outcome[private_key.Row] = field(default_factory=Outcome)
    archived: Archived | None = None
    requested: Outcome[csr.Row] | None = None
    certified: Certified | None = None
    further: list[Outcome[None]] = field(default_factory=list)
    errors: dict[str, ErrorRow] = field(default_factory=dict)
    fatal: Outcome[Any] | None = None
    refused_clones: Sequence[str] = ()

    @property
    def request_rows(self) -> Sequence[csr.Row]:
        """The rows of the CSRs, if any."""
        return self.requested.rows if self.requested else ()

    @property
    def certificate_rows(self) -> Sequence[key_certificate.Row]:
        """The rows of the certificates, if any."""
        return self.certified.rows if self.certified else ()

    @property
    def waiting(self) -> Sequence[key_certificate.WaitingRow]:
        """The CSRs that other Ansible tasks must submit to their CA."""
        return self.certified.waiting if self.certified else ()

    def list_all(self) -> list[Outcome[Any]]:
        """Return the outcomes that there are, in order."""
        outcomes: list[Outcome[Any] | None] = [self.generated, self.archived, self.requested, self.certified]
        return [*filter(None, outcomes), *self.further]

    def accept[OutcomeT: Outcome[Any]](self, isolated: Isolated[OutcomeT]) -> OutcomeT:
        """Record an operation's failures, and return its outcome."""
        self.errors = {**isolated.errors, **self.errors}
        if isolated.is_fatal:
            self.fatal = isolated.outcome
        return isolated.outcome

    def fail_keys(self, errors: dict[str, ErrorRow], failure: Failure) -> None:
        """Record the failure of a check of these keys."""
        check: Outcome[None] = Outcome(failure=failure)
        self.further.append(self.accept(Isolated(check, errors)))


def merge_archives(first: Archived, second: Archived) -> Archived:
    """Combine two outcomes of archiving into one that names each key's latest archive record."""
    updated_rows = {row["key"]: row for row in second.rows if row["changed"] or row["refusal"]}
    return replace(
        first,
        changed=first.changed or second.changed,
        rows=[updated_rows.get(row["key"], row) for row in first.rows],
        diff=[*first.diff, *second.diff],
        failure=second.failure or first.failure,
        has_only_new_certificates=first.join_changes(second),
    )


def build_result(outcome: PassOutcome) -> TaskResult:
    """Return the task's result: each operation's under its name, with all diffs and failures."""
    outcomes = outcome.list_all()
    result: TaskResult = {"changed": any(part.changed for part in outcomes)}
    reported: dict[str, Outcome[Any] | None] = {
        "generated": outcome.generated,
        "archived": outcome.archived,
        "requested": outcome.requested,
        "certified": outcome.certified,
    }
    for name, operation in reported.items():
        if operation:
            result[name] = operation.build_result()
            result[name].pop("diff", None)
    if outcome.certified:
        result["certified"].pop("msg", None)  # the task's own message repeats it
    for part in outcomes:
        if part.diff:
            result.setdefault("diff", []).extend(part.diff)

    failure = Failure.join(_select_failures(outcomes))
    if failure:
        result.update(failure.build_result())
        result["failed_keys"] = sorted(outcome.errors)
    return result


def _select_failures(outcomes: Iterable[Outcome[Any]]) -> list[Failure]:
    """Return the failures to report. Two operations report the same lost keys, which are named once, at the end."""
    failures = []
    losses: dict[frozenset[tuple[str, str]], Failure] = {}
    for outcome in outcomes:
        if outcome.failure is None:
            continue
        if outcome.failure.error_class == KeyLost.__name__ and outcome.lost_keys:
            losses.setdefault(frozenset(outcome.lost_keys.items()), outcome.failure)
        else:
            failures.append(outcome.failure)
    return [*failures, *losses.values()]
