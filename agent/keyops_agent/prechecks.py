# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find what would make a command fail, before the agent telephones anyone or types a secret.

These checks only save the agent's time. They sign nothing, and the real step relies on none of them.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FileNotAllowed,
    FrozenRefused,
    KeyUnreadable,
    RequesterApproves,
    TokenMissing,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import Letter
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import recovery_approval, share_handover
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import AnyHostReply, HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from keyops_agent import answering, dialogue, moved_paths, wording
from keyops_agent.directory import KEY_KINDS, AgentDirectory, advise_restoring, read_key_locations
from keyops_agent.questions import Question

#: The steps that can produce a reply with the signing key alone. A proof then reports the loss of the other keys.
_SIGNING_STEPS = ("decide", "unfreeze", "prove")


class _PrivateKeyNeeded(Exception):
    """A rehearsal has come as far as it can without the passphrase."""


def require_writable(directory: Path) -> None:
    """Raise FileError unless a file can be created in a directory."""
    if not directory.is_dir():
        raise FileError(f"no file can be written to {directory}, which is not a directory")
    try:
        safe_files.check_target(str(directory / "any-file"))
    except (FileError, OSError) as error:
        raise FileError(f"no file can be written to {directory} ({wording.explain(error)})") from error


def require_cards(agent_dir: AgentDirectory) -> None:
    """Raise KeyopsError unless the agent's smart cards, if any, are present."""
    for key in agent_dir.keys.values():
        if key in agent_dir.key_files:
            continue
        _require_card_library(key)
        # Imported lazily: an agent with key files needs no token code.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import uri
        from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import card_logins

        try:
            card_logins.require_token(uri.parse_key(key))
        except TokenMissing as error:
            raise TokenMissing(f"insert your card, and start again: {error}") from error


def _require_card_library(key: str) -> None:
    library = moved_paths.get_library(key)
    if library and not os.path.isfile(library):
        raise FileError(
            f"the software of your card was not found: there is no {library} on this computer. Install it. If its "
            "PKCS#11 library has had another path since you enrolled, run: keyops-agent check --card-library FILE"
        )


def require_certified_keys(agent_dir: AgentDirectory) -> None:
    """Raise KeyopsError if a key file that has a certificate is unusable: enrolment must not generate another."""
    keys = {kind: key for kind, key in agent_dir.keys.items() if os.path.exists(agent_dir.get_file_path(kind, "pem"))}
    require_key_files(AgentDirectory(agent_dir.path, agent_dir.name, keys))


def require_csrs(agent_dir: AgentDirectory) -> None:
    """Raise FileError if a CSR is missing, from which a certificate would be renewed."""
    for kind in agent_dir.keys:
        path = agent_dir.get_file_path(kind, "csr")
        if kind != "post_quantum" and not os.path.exists(path):
            raise FileError(f"{path} is missing; copy that file from your backup, or call the officer")


def require_keys(agent_dir: AgentDirectory, kinds: Iterable[str] = tuple(KEY_KINDS)) -> None:
    """Raise KeyopsError if a card is absent, or a key file of these kinds is unusable."""
    require_cards(agent_dir)
    require_key_files(agent_dir, kinds)


def require_key_files(agent_dir: AgentDirectory, kinds: Iterable[str] = tuple(KEY_KINDS)) -> None:
    """Raise KeyopsError if a key file of these kinds is missing or damaged, and warn if another one is."""
    required = set(kinds)
    for kind in agent_dir.keys:
        try:
            _require_key_file(agent_dir, kind)
        except (FileError, KeyUnreadable) as error:
            if kind in required:
                raise
            dialogue.print_lines(f"Warning: {wording.reword(str(error))}. This letter may need that key.")


def _require_key_file(agent_dir: AgentDirectory, kind: str) -> None:
    """Raise FileError or KeyUnreadable if the key of this kind is in a file that is missing or damaged."""
    path = agent_dir.keys[kind]
    if path not in agent_dir.key_files:
        return
    try:
        with key_files.path_in_errors(path):
            key_file.is_encrypted(key_files.read_content(path))
    except (FileError, KeyUnreadable) as error:
        problem = f"your {KEY_KINDS[kind]} key cannot be used: {error}. {advise_restoring(agent_dir.path)}"
        if not os.path.exists(path):
            problem += f". If your keys are elsewhere or on a card, run: {_build_check_command(agent_dir)}"
        raise type(error)(problem) from error


def _build_check_command(agent_dir: AgentDirectory) -> str:
    """Return the command that names every missing key.

    ``check`` remembers locations only if all keys work, so the command also has the keys that were named in this run.
    """
    remembered = read_key_locations(agent_dir.path)
    options = []
    for kind, location in agent_dir.keys.items():
        is_missing = location in agent_dir.key_files and not os.path.exists(location)
        if is_missing or location != remembered.get(kind):
            options.append(f"--key {kind} LOCATION")
    return f"keyops-agent check {' '.join(options)}"


def require_answerable(
    agent_dir: AgentDirectory, vault: Vault, letter: Letter, question: Question, may_allow_file: bool
) -> None:
    """Raise the KeyopsError with which a letter's step would fail, as far as it is known without a private key.

    The step is rehearsed, and each of its errors is raised in place of the host code. The controller code therefore
    logs it on a vault server, with the same action and keys as in the real step.

    Args:
        may_allow_file: Whether the agent has given --allow-file, or will be asked for it.
    """
    # The real step does not start without these, so their absence is not logged.
    require_cards(agent_dir)
    _require_key_file(agent_dir, "signing")
    kinds = ["signing"] if letter.step.name in _SIGNING_STEPS else ["signing", "encryption", "wrapping"]
    are_keys_checked = False

    def call_host_side(
        step: str | None, relay: object = None, predicting: bool = False, **_option_overrides: object
    ) -> AnyHostReply:
        """Refuse what the host code would, identify the agent from the letter, and otherwise end the rehearsal."""
        nonlocal are_keys_checked
        if not are_keys_checked:
            require_key_files(agent_dir, kinds)
            are_keys_checked = True
        if step == share_handover.IDENTIFY.name:  # the same in all steps that move shares
            return HostReply(False, [], {"agent_id": letter.to.agent_id}, {})

        if question.requester_id in agent_dir.key_ids:
            raise RequesterApproves(
                f"{letter.to.name} signed this request with their own key and cannot approve it: another agent must"
            )
        if letter.step.name == "approve":
            _require_unfrozen(cast(recovery_approval.ApproveRequest, relay))
        if question.needs_allow_file and not may_allow_file:
            raise FileNotAllowed(
                "a key from a hardware token would become readable. Add --allow-file only if your organization's rules "
                "allow that; otherwise ask the officer for a request that recovers it inside a token"
            )
        raise _PrivateKeyNeeded

    params = {**agent_dir.build_key_options(None, None), "agent": letter.to.name, **question.options}
    with messages.hold(), contextlib.suppress(_PrivateKeyNeeded):  # the real step reports them again
        answering.run_controller_side(vault, question.module, params, call_host_side, is_rehearsal=True)


def _require_unfrozen(request: recovery_approval.ApproveRequest) -> None:
    for key_id, key in request["keys"].items():
        if key["frozen"]:
            raise FrozenRefused(f"key {key_id[:16]}... is frozen: {key['frozen']}")
