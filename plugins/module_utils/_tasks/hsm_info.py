# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Looking at PKCS#11 tokens: libraries, slots, mechanisms, objects, and what a token truly enforces.

Nothing is left on a token: keys are made only when a probe is asked for, and destroyed. A login is made only with a PIN
that is given, and only for the one token that is named.
Whoever logs in holds the library's lock, as every other module does: runs side by side would each try a wrong PIN
before any of them sees that it counted.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import lock_folder
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.token_items import TOKEN_PARTS, read_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import hsm_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import StateDirOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import library as libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import objects, probe, session, uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import TokenFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Look at every item of the option ``tokens``.

    Raises:
        KeyopsError: an item is wrong, or its token cannot be looked at; the message names the item.
    """
    requested = []
    for number, item in enumerate(task.params["tokens"]):
        try:
            token_uri, pin = read_token(item)
        except KeyopsError as error:
            raise type(error)(f"tokens[{number}]: {error}") from error
        requested.append((item, token_uri, pin))

    logins = [(item["uri"], item["pin"]) for item in task.params["tokens"]]
    with locked_for_logins(logins, task):
        rows = [_look_at(item, token_uri, pin) for item, token_uri, pin in requested]
    return FlowResult(False, rows)


@contextlib.contextmanager
def locked_for_logins(logins: Sequence[tuple[str, str | None]], task: HostTask[StateDirOptions]) -> Iterator[None]:
    """The libraries of tokens that are logged in to, locked for every other process with this state folder.

    Check mode makes no folder, so it locks only where an earlier run made it.

    Args:
        wanted: URIs and PINs, of the options; what has no PIN is looked at without waiting. A URI that is none is left
            out here, and reported where it is read.

    Raises:
        FileError: the state folder cannot be used.
    """
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    paths: set[str] = set()
    for text, pin in logins:
        with contextlib.suppress(KeyopsError):
            token_uri = uri.parse(text)
            if token_uri.module_path and (pin or token_uri.pin_file):
                paths.add(token_uri.module_path)

    with libraries.locked(lock_folder(state_dir, task.check_mode), paths):
        yield


def _look_at(item: protocol.TokenItem, token_uri: TokenUri, pin: str | None) -> protocol.Row:
    library = libraries.load(str(token_uri.module_path))
    parts = {part: getattr(token_uri, part) for part in TOKEN_PARTS}
    tokens = [libraries.find(library, parts)] if any(parts.values()) else libraries.list_tokens(library)
    return {
        "uri": item["uri"],
        "library": str(token_uri.module_path),
        "tokens": [_make_row(facts, token, item, pin) for facts, token in tokens],
    }


def _make_row(facts: TokenFacts, token: Any, item: protocol.TokenItem, pin: str | None) -> protocol.TokenRow:
    row: protocol.TokenRow = {
        **make_row_of_facts(facts),
        "mechanisms": _list_mechanisms(token),
        "objects": [],
        "probe": [],
    }
    if not facts.initialized:
        return row

    # Writable: that shows which claims of a card are true (claims.py).
    with session.opened(token, pin, writable=pin is not None) as opened:
        row["objects"] = [_describe_object(token_object) for token_object in objects.survey(opened)]
        if item["probe"]:
            for finding in probe.probe(opened):
                row["probe"].append({"name": finding.name, "outcome": finding.outcome, "detail": finding.detail})
    return row


def make_row_of_facts(facts: TokenFacts) -> protocol.TokenFactsRow:
    """The facts of a token, as the modules return them."""
    return {
        "slot_id": facts.slot_id,
        "slot_description": facts.slot_description,
        "label": facts.label,
        "manufacturer": facts.manufacturer,
        "model": facts.model,
        "serial": facts.serial,
        "initialized": facts.initialized,
        "hardware_version": facts.hardware_version,
        "firmware_version": facts.firmware_version,
        "flags": list(facts.flags),
    }


def _list_mechanisms(token: Any) -> list[str]:
    with libraries.token_errors("listing a token's mechanisms"):
        return sorted(getattr(mechanism, "name", None) or hex(mechanism) for mechanism in token.slot.get_mechanisms())


def _describe_object(token_object: TokenObject) -> protocol.ObjectRow:
    return {
        "kind": token_object.kind,
        "label": token_object.label,
        "id": token_object.object_id,
        "key_type": token_object.key_type,
        "key_id": token_object.key_id,
        "attributes": dict(token_object.attributes),
    }
