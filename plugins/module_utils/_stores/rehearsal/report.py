# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rehearse the lifecycle of keys on a token, and report what works and with which options.

1. Remove what this host's interrupted rehearsals have left (workspace.py).
2. Stop if a test key could overwrite another key (fixed_slots.py).
3. Try each operation with a new key (trial.py), and destroy that key before the next. If an operation fails, try it
   again with the options that could help, so that an option is reported only if the operation has worked with it.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace

from ..._base import messages
from ..._base.algorithms import NONSIGNING
from ..._base.errors import FileError, KeyopsError, MissingLibrary, UnsafeTokenRefused, WrongPin
from ..._base.messages import Message
from ..._pki.tokens import probe
from ..._protocol.hsm_info import NeededOptions, RehearsalRow
from . import fixed_slots
from .escrow import Escrow
from .trial import Trial
from .workspace import LABEL_PREFIX, Workspace

#: The usage and the algorithm of each test key. A token does not distinguish the three signing usages.
_KEYS = (
    ("signature", "ec-p256"),
    ("signature", "rsa-2048"),
    ("key_transport", "rsa-2048"),
    ("key_agreement", "ec-p256"),
)
_OPERATIONS: dict[str, Callable[[Trial], str | None]] = {
    "generation": Trial.generate,
    "csr": Trial.create_csr,
    "rotation": Trial.rotate,
    "archiving": Trial.archive,
    "recovery": Trial.recover,
}
_NONSIGNING_OPERATIONS = ("archiving", "recovery")
#: The URI and the option with which an error message begins.
_SUBJECT_PREFIX = re.compile(r"^(\S+: )+")
#: These say nothing about what the token can do, and fail the task.
_HOST_ERRORS = (FileError, MissingLibrary, WrongPin)


def rehearse(workspace: Workspace) -> list[RehearsalRow]:
    """Return one row for each test key and operation.

    Raises:
        TokenError: The token does not destroy a test key, or no longer answers.
        FileError: The state directory cannot be used.
    """
    for tag in workspace.list_noted_tags():  # 1
        replace(workspace, tag=tag).remove()

    with workspace.open_token() as token:
        risk = fixed_slots.find_risk(token)  # 2
        unnoted = [key.label for key in token.list_private_keys(None) if key.label.startswith(LABEL_PREFIX)]
    if unnoted:
        cause = (
            f"the token {workspace.facts.label!r} has keys that may come from another host's rehearsal, and are kept: "
            f"{', '.join(unnoted)}"
        )
        messages.report(Message("foreign-rehearsal-keys", cause))

    trials = _plan_trials(workspace)
    if risk:
        return [_build_row(trial, name, "not_tested", f"not tested, because {risk}") for trial, name in trials]
    workspace.create()
    try:
        with messages.hold():  # they are about test keys
            return [_rehearse_operation(trial, name) for trial, name in trials]  # 3
    finally:
        workspace.remove()


def _plan_trials(workspace: Workspace) -> list[tuple[Trial, str]]:
    """Return each test key with the name of each operation that its usage has."""
    escrow = Escrow()
    trials = []
    for usage, algorithm in _KEYS:
        for operation in _OPERATIONS:
            if usage in NONSIGNING or operation not in _NONSIGNING_OPERATIONS:
                trials.append((Trial(workspace, escrow, usage, algorithm, options={}), operation))
    return trials


def _rehearse_operation(trial: Trial, operation: str) -> RehearsalRow:
    """Try an operation with one set of options after another, until it works or none is left."""
    options: NeededOptions | None = {}
    reason = ""
    while options is not None:
        attempt = replace(trial, options=options)
        try:
            return _report_success(attempt, operation, _OPERATIONS[operation](attempt))
        except _HOST_ERRORS:
            raise
        except KeyopsError as error:
            # through_memory is meant for archives. For other operations, the error without it explains more.
            if "through_memory" not in options or operation in _NONSIGNING_OPERATIONS:
                reason = _SUBJECT_PREFIX.sub("", str(error))
            options = _choose_next_options(attempt, error)
        finally:
            trial.workspace.clear_token()

    return _build_row(trial, operation, "not_possible", f"not possible, because {reason}")


def _choose_next_options(failed: Trial, error: KeyopsError) -> NeededOptions | None:
    """Return the options for the next attempt, or None if no option could help."""
    if isinstance(error, UnsafeTokenRefused):
        # The findings are taken from the message, as an operator would take them.
        accepted = failed.options.get("accept_findings", [])
        named = [name for name in probe.NAMES if name in str(error) and name not in accepted]
        if named:
            return {**failed.options, "accept_findings": [*accepted, *named]}
    if failed.usage in NONSIGNING and "through_memory" not in failed.options:
        return {"through_memory": True}
    return None


def _report_success(trial: Trial, operation: str, limit: str | None) -> RehearsalRow:
    lines = []
    if "through_memory" in trial.options:
        lines.append("through_memory: true")
    if "accept_findings" in trial.options:
        lines.append(f"accept_findings: [{', '.join(trial.options['accept_findings'])}]")

    detail = f"works with {' and '.join(lines)}" if lines else "works"
    if limit:
        detail += f", but {limit}"
    return _build_row(trial, operation, "works_with" if lines else "works", detail)


def _build_row(trial: Trial, operation: str, outcome: str, detail: str) -> RehearsalRow:
    return {
        "operation": operation,
        "usage": trial.usage,
        "algorithm": trial.algorithm,
        "outcome": outcome,
        "options": trial.options,
        "detail": detail,
    }
