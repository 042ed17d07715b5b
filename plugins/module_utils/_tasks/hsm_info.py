# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect PKCS#11 tokens: libraries, slots, mechanisms, objects, and the attributes that a token really enforces.

Nothing is left on a token: keys are generated only for a requested probe or rehearsal, and then destroyed. The module
logs in only if a PIN is given, and only to the one token that the URI names.

A login holds the library's lock, as in every other module. Otherwise concurrent runs would each try a wrong PIN before
any of them sees that the token has counted it.
"""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from typing import Any

from .._base import messages, receipt_files
from .._base.errors import KeyopsError
from .._base.host_task import FlowResult, HostTask
from .._base.locations.uri import TokenUri
from .._base.messages import Message
from .._lifecycle.key_access.leftover_notes import LeftoverNotes
from .._lifecycle.key_access.removal_reasons import Reason
from .._lifecycle.key_access.token_items import TOKEN_PARTS, build_token_facts_row, lock_for_logins, read_token
from .._pki.keys import token_label_pairs
from .._pki.tokens import capabilities, objects, probe, session
from .._pki.tokens import library as libraries
from .._pki.tokens.library import TokenFacts
from .._pki.tokens.objects import TokenObject
from .._protocol import hsm_info as protocol


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Inspect the tokens that match each item of the option ``tokens``.

    Raises:
        KeyopsError: An item is invalid, in which case the message names it, or its token cannot be inspected.
    """
    requested = []
    for number, item in enumerate(task.params["tokens"]):
        try:
            token_uri, pin = read_token(item)
        except KeyopsError as error:
            raise type(error)(f"tokens[{number}]: {error.cause}", error.remedy) from error
        requested.append((item, token_uri, pin))

    logins = [(item["uri"], item["pin"]) for item in task.params["tokens"]]
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    notes_dir = None if task.check_mode else state_dir
    with lock_for_logins(logins, state_dir, task.check_mode):
        rows = [_inspect_item(item, token_uri, pin, notes_dir) for item, token_uri, pin in requested]
        for (item, token_uri, pin), row in zip(requested, rows):
            if item.get("rehearse") and task.check_mode:
                cause = f"{item['uri']}: the rehearsal is skipped in check mode, because it generates keys"
                messages.report(Message("skipped-token-rehearsal", cause))
            elif item.get("rehearse"):
                row["tokens"][0]["rehearsal"] = _rehearse(token_uri, str(pin), state_dir)
    return FlowResult(False, rows)


def _rehearse(token_uri: TokenUri, pin: str, state_dir: str) -> list[protocol.RehearsalRow]:
    """Take test keys through their lifecycle on the one token that a URI names."""
    # Not at the top: an audit needs none of the stores.
    from .._stores.rehearsal import report, workspace

    path = str(token_uri.module_path)
    parts = {part: getattr(token_uri, part) for part in TOKEN_PARTS}
    facts, _token = libraries.find(libraries.load(path), parts)
    return report.rehearse(workspace.Workspace(path, facts, pin, state_dir))


def _inspect_item(
    item: protocol.TokenItem, token_uri: TokenUri, pin: str | None, notes_dir: str | None
) -> protocol.Row:
    """Inspect the token that the URI names, or all tokens of its library if it names none.

    Args:
        notes_dir: The state directory in which test keys are noted, or None to write nothing.
    """
    library = libraries.load(str(token_uri.module_path))
    parts = {part: getattr(token_uri, part) for part in TOKEN_PARTS}
    tokens = [libraries.find(library, parts)] if any(parts.values()) else libraries.list_tokens(library)
    path = str(token_uri.module_path)
    if item["probe"] and all(capabilities.read(path, token).has_session_keys for _facts, token in tokens):
        notes_dir = None  # Such a token drops the test keys with the session.
    return {
        "uri": item["uri"],
        "library": path,
        "tokens": [_inspect_token(facts, token, item, pin, notes_dir) for facts, token in tokens],
    }


def _inspect_token(
    facts: TokenFacts, token: Any, item: protocol.TokenItem, pin: str | None, notes_dir: str | None
) -> protocol.TokenRow:
    """Return a token's mechanisms and objects and, if ``item`` sets ``probe``, test the key attributes it enforces."""
    row: protocol.TokenRow = {
        **build_token_facts_row(facts),
        "mechanisms": sorted(capabilities.list_mechanisms(token)),
        "objects": [],
        "probe": [],
        "rehearsal": [],
    }
    if not facts.initialized:
        return row

    # Testing the attributes that a card reports needs a writable session (claims.py).
    with session.opened(token, pin, writable=pin is not None) as opened:
        row["objects"] = [_describe_object(token_object) for token_object in token_label_pairs.survey(opened)]
        if item["probe"]:
            with _reserve_test_label(facts, notes_dir) as label:
                findings = probe.probe(opened, label)
            for finding in findings:
                row["probe"].append({"name": finding.name, "outcome": finding.outcome, "detail": finding.detail})
    return row


def _reserve_test_label(facts: TokenFacts, notes_dir: str | None) -> AbstractContextManager[str]:
    """Return a context with the label for test keys, which a later run may destroy if it is noted."""
    if notes_dir is None:
        return nullcontext(objects.UNFINISHED)
    return LeftoverNotes(notes_dir, facts).reserve_label(objects.UNFINISHED, Reason.NEVER_USED)


def _describe_object(token_object: TokenObject) -> protocol.ObjectRow:
    """Return a PKCS#11 object's kind, label, IDs, key type and attributes, for the module's result."""
    return {
        "kind": token_object.kind,
        "label": token_object.label,
        "id": token_object.object_id,
        "key_type": token_object.key_type,
        "key_id": token_object.key_id,
        "attributes": dict(token_object.attributes),
    }
