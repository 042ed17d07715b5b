# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a letter, and perform its step with the collection's controller and host code."""

from __future__ import annotations

import importlib
import os
import socket
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import names, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import (
    Letter,
    LetterAnswer,
    hash_contents,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    AnyHostReply,
    HostFailed,
    HostReply,
    SendStep,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log.task_log import TaskLog
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.carried import CarriedVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.suggestion import suggest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour, joint_letters
from keyops_agent import moved_paths
from keyops_agent.dialogue import UnlockedKeyOptions
from keyops_agent.directory import AgentDirectory, fill_defaults, read_yaml
from keyops_agent.questions import Question

_PLUGINS = "ansible_collections.keyops.lifecycle.plugins"


class AgentOptions(UnlockedKeyOptions):
    """The options that are the same for every module that answers a letter."""

    allow_file: bool


class _Rehearsal(ControllerTask[Mapping[str, object], Vault]):
    """A task in check mode whose refusal is logged, because it prevents the real task that would have logged it."""

    @property
    def log(self) -> TaskLog:
        """The task's log. A letter's file carries no event back, so nothing is logged for it."""
        return replace(super().log, check_mode=isinstance(self.vault, CarriedVault))


class _ProblemRow(TypedDict, total=False):
    """The members with which the modules' rows report problems."""

    problem: str | None
    problems: list[str]


@dataclass(frozen=True)
class ReceivedLetter:
    """A letter, with the vault in which its step is performed.

    Attributes:
        signed: For a letter from a file, receives by path the statements that the agent stores in that vault.
        singles: The letters that a joint letter stands for. Each has a vault of its own, if it came in a file.
    """

    letter: Letter
    vault: Vault
    signed: dict[str, bytes] = field(default_factory=dict, repr=False)
    singles: Sequence[ReceivedLetter] = ()


def read_letter(files: Sequence[str]) -> ReceivedLetter:
    """Read a letter from its files."""
    parts = _read_parts(files)
    try:
        message = armour.join_parts(parts)
        letter = Letter.parse(message.header)
        if not letter.is_joint:
            return _open_single(message)
        singles = [_open_single(single) for single in joint_letters.extract(message)]
        return ReceivedLetter(letter, CarriedVault({}, lambda _statements: None), singles=singles)
    except FormatError as error:
        raise type(error)(f"{', '.join(files)}: {error}") from error


def _open_single(message: armour.Message) -> ReceivedLetter:
    letter = Letter.parse(message.header)
    if letter.contents != hash_contents(message.objects):
        raise FormatError("it is damaged: its contents were changed. Tell the officer")
    signed: dict[str, bytes] = {}
    return ReceivedLetter(letter, CarriedVault(message.objects, signed.update), signed)


def _read_parts(files: Sequence[str]) -> list[armour.Part]:
    """Return the parts of a letter in these files. An error names only the file that causes it."""
    parts = []
    for path in files:
        if os.path.isdir(path):
            raise FormatError(f"{path} is a directory, not a letter; use the file that the officer has sent you")
        try:
            parts.extend(armour.read_parts(armour.LETTER, path))
        except FormatError as error:
            raise type(error)(f"{path}: {error}") from error
    return parts


def connect_to_vault(path: Path) -> Vault:
    """Read the vault's connection settings from the entry ``keyops_vault`` of a YAML file, and open the vault."""
    # Imported here, so that an agent who answers letter files does not load the optional HTTP client urllib3.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

    spec: Any = option_specs.VAULT["vault"]["options"]
    options = read_yaml(path).get("keyops_vault")
    if not isinstance(options, dict):
        raise OptionError(
            "name the file of a letter, or drop it on the program. If your organization has a vault server, save the "
            f"login that the officer gives you (keyops_vault) as {path}"
        )

    unknown_names = sorted(str(name) for name in options.keys() - spec.keys())
    if unknown_names:
        raise OptionError(f"{path}: keyops_vault has an unknown option{suggest(unknown_names[0], spec)}")

    expanded = dict(options)
    for name, value in options.items():
        if spec[name]["type"] == "path":
            expanded[name] = os.path.expanduser(str(value))
            if name in ("ca_cert", "client_cert", "client_key"):
                expanded[name] = moved_paths.locate_file(path.parent, expanded[name])
    return open_vault(fill_defaults(spec, expanded), may_create=False)


def perform_step(vault: Vault, question: Question, options: AgentOptions, on_rows: Callable[[int], None]) -> TaskResult:
    """Carry out a task that a recovery agent has agreed to, such as approving a key recovery, and return its result.

    ``question`` names the Ansible module that does the work. Its controller code and host code both run in this
    process.

    Args:
        on_rows: Is called after each call to the host code, with the number of key shares that this call has handled.
    """
    host_side = importlib.import_module(f"{_PLUGINS}.module_utils._tasks.{question.module}")
    params = {**options, **question.options}

    def call_host_side(
        step: str | None, relay: object = None, predicting: bool = False, **option_overrides: object
    ) -> AnyHostReply:
        """Run an Ansible module's managed-host code in this process, and return its reply or raise HostFailed.

        ``step`` names the phase to run, or is None for the default. ``relay`` is its input from the controller code,
        ``predicting`` selects check mode, and ``option_overrides`` replace module options.
        """
        try:
            outcome = host_side.run(HostTask({**params, **option_overrides}, predicting, step, relay))
        except KeyopsError as error:
            raise HostFailed(Failure.of_error(error).build_result()) from error

        on_rows(len(outcome.results))
        raw = {**outcome.extra, "changed": outcome.changed, "results": outcome.results}
        return HostReply(outcome.changed, outcome.results, outcome.relay, raw)

    return run_controller_side(vault, question.module, params, call_host_side, is_rehearsal=False)


def run_controller_side(
    vault: Vault, module: str, params: Mapping[str, object], call_host_side: SendStep, is_rehearsal: bool
) -> TaskResult:
    """Run the controller code of an Ansible module in this process, and return its result."""
    controller_side = importlib.import_module(f"{_PLUGINS}.plugin_utils._tasks.{module}")
    actor = f"{params['agent']}@{socket.gethostname()}"
    task_class = _Rehearsal if is_rehearsal else ControllerTask
    task = task_class(params, vault, is_rehearsal, "localhost", actor, call_host_side, transport="local")
    return controller_side.run(task)


def explain_failure(result: TaskResult) -> str:
    """Return a message on what failed or remains undone according to an Ansible module's result, or "" if nothing."""
    rows: Sequence[_ProblemRow] = result.get("results", ())
    if result.get("failed"):
        problems = _collect_problems(rows)
        if problems:
            return f"{len(problems)} share(s), such as: {problems[0]}"
        return str(result["msg"])

    if result.get("opened", len(rows)) < len(rows):
        return f"only {result['opened']} of {len(rows)} shares could be decrypted"
    return "; ".join(result.get("unreleased", ()))


def _collect_problems(rows: Sequence[_ProblemRow]) -> list[str]:
    """Return the non-empty messages in the members ``problem`` and ``problems`` of a module's ``results``."""
    problems = []
    for row in rows:
        problem = row.get("problem")
        if problem:
            problems.append(problem)
        problems.extend(text for text in row.get("problems", ()) if text)
    return problems


def sign_answer(
    agent_dir: AgentDirectory, key: Any, letter: Letter, outcome: str, reason: str, signed: Mapping[str, bytes]
) -> bytes:
    """Sign a recovery agent's answer to a letter (a task sent to the agent), and return it as a DSSE envelope.

    Args:
        outcome: Whether the task was done, has failed or was declined.
        reason: The explanation for the letter's sender. It is reduced to one printable line of at most 500 characters.
        signed: By path, the agent's signed messages, such as approvals. The answer contains their digest.
    """
    one_line = " ".join(reason.split())
    short_reason = names.escape_controls(one_line)[:500].strip()
    now = times.format_time(times.now())
    certificate = agent_dir.read_certificate("signing")
    answer = LetterAnswer(letter.compute_id(), outcome, short_reason, now, hash_contents(signed), certificate)
    return answer.sign(key)
