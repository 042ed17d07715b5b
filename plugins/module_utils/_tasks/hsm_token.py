# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Making PKCS#11 tokens and setting their PINs.

1. Read and check every option.
2. Find every token; what cannot be done is an error before anything changes.
3. Initialise what is not yet, set user PINs that are not set, change PINs that are the old ones.

A token that holds anything is wiped only when that is asked for twice, the second time with its serial number. A run
that is killed between the two steps of making a token leaves one without a user PIN, and the next run sets it. One
process at a time does this for a library (a lock), or two would make two tokens of one name.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal

from ansible_collections.keyops.lifecycle.plugins.module_utils import _mistaken_secrets, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyopsError,
    OptionError,
    TokenAmbiguous,
    TokenError,
    TokenMissing,
    TokenNotEmpty,
    WrongPin,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import lock_folder
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import hsm_token as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.hsm_info import make_row_of_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import calls, objects, session, uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import library as libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import TokenFacts

_PinName = Literal["pin", "so_pin", "old_pin", "old_so_pin"]
#: The PINs that each action sets.
_NEW_PINS: dict[str, tuple[_PinName, ...]] = {"initialize": ("so_pin", "pin"), "set_pin": ("pin",)}
_CHANGE_OFFICERS = "SO_PIN_TO_BE_CHANGED"
_CHANGE_USERS = "USER_PIN_TO_BE_CHANGED"


@dataclass(frozen=True)
class _Wish:
    """One checked item of the option ``tokens``."""

    text: str
    library: str
    label: str
    serial: str | None
    pins: protocol.Pins = field(repr=False)
    reinitialize: bool
    destroy_objects: str | None


@dataclass(frozen=True)
class _Decision:
    """What is to be done: ``keep``, ``initialize``, ``set_pin``; ``facts`` and ``token`` are as they were found."""

    wish: _Wish
    action: str
    facts: TokenFacts
    token: Any = field(repr=False)


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """The whole process; see above.

    Raises:
        KeyopsError: the message names the item; nothing was changed before step 3.
    """
    wishes = []
    for number, item in enumerate(task.params["tokens"]):
        try:
            wishes.append(_read(item))
        except KeyopsError as error:
            raise type(error)(f"tokens[{number}]: {error}") from error
    if len({(wish.library, wish.label) for wish in wishes}) < len(wishes):
        raise OptionError("tokens: two items have the same library and label; name each token once")
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    with libraries.locked(lock_folder(state_dir, task.check_mode), [wish.library for wish in wishes]):
        decisions = [_decide(wish) for wish in wishes]
        for decision in decisions:
            _refuse_mistaken_secrets(decision)
        outcomes = [
            _predict(decision) if task.check_mode else _carry_out(_find_new_again(decision)) for decision in decisions
        ]
    rows = [row for row, dummy in outcomes]
    return FlowResult(any(row["changed"] for row in rows), rows, diff=[diff for dummy, diff in outcomes if diff])


def _read(item: protocol.TokenItem) -> _Wish:
    named = uri.parse(item["uri"])
    if named.module_path is None or named.token is None:
        raise OptionError(
            "uri: name the token and its PKCS#11 library: pkcs11:token=NAME?module-path=/path/of/library.so"
        )
    if named.label is not None or named.object_id is not None or named.manufacturer or named.model:
        raise OptionError(
            "uri: give token=, and serial= if several tokens are uninitialised; no other attribute selects a token "
            "to initialise"
        )
    if named.pin_file is not None and item["pin"] is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")
    if len(named.token.encode()) > 32:
        raise OptionError("uri: a token's label can have at most 32 bytes (PKCS#11)")
    pins = protocol.Pins(pin=item["pin"], so_pin=item["so_pin"], old_pin=item["old_pin"], old_so_pin=item["old_so_pin"])
    if named.pin_file:
        pins["pin"] = session.read_pin_file(named.pin_file)
    if pins["pin"] is not None and pins["pin"] == pins["so_pin"]:
        raise OptionError("pin: it is the same as so_pin; the security officer's PIN must differ from the user PIN")
    if item["destroy_objects"] is not None and not item["reinitialize"]:
        raise OptionError("destroy_objects: it has no effect without reinitialize: true")
    return _Wish(
        item["uri"], named.module_path, named.token, named.serial, pins, item["reinitialize"], item["destroy_objects"]
    )


def _decide(wish: _Wish) -> _Decision:
    tokens = libraries.list_tokens(libraries.load(wish.library))
    named = [pair for pair in tokens if pair[0].initialized and pair[0].label == wish.label]
    named = [pair for pair in named if wish.serial in (None, pair[0].serial)]
    if len(named) > 1:
        raise TokenAmbiguous(
            f"uri: {len(named)} tokens have the label {wish.label!r}; name one by serial=: "
            f"{', '.join(facts.serial for facts, dummy in named)}"
        )
    if not named:
        return _decide_new(wish, tokens)
    facts, token = named[0]
    if wish.reinitialize:
        _require(wish, "so_pin", "to initialise the token again")
        session.refuse_last_try(facts, session.SECURITY_OFFICER)
        _check_may_go(wish, facts, token)
        return _Decision(wish, "initialize", facts, token)
    # A locked user PIN is the security officer's to set anew, who must be asked for it by giving so_pin.
    locked = "USER_PIN_LOCKED" in facts.flags and wish.pins["so_pin"] is not None
    if ("USER_PIN_INITIALIZED" not in facts.flags or locked) and wish.pins["pin"] is not None:
        _require(wish, "so_pin", "to set the user PIN")
        return _Decision(wish, "set_pin", facts, token)
    return _Decision(wish, "keep", facts, token)


def _refuse_mistaken_secrets(decision: _Decision) -> None:
    """No new PIN has one; the PINs that a token has already may."""
    for name in _NEW_PINS.get(decision.action, ()):
        _mistaken_secrets.refuse_new(name, decision.wish.pins[name])


def _decide_new(wish: _Wish, tokens: list[tuple[TokenFacts, Any]]) -> _Decision:
    new = [pair for pair in tokens if not pair[0].initialized and wish.serial in (None, pair[0].serial)]
    if not new:
        seen = ", ".join(repr(facts.label) for facts, dummy in tokens if facts.initialized) or "none"
        raise TokenMissing(f"uri: there is no token {wish.label!r} and none to initialise; the library has {seen}")
    if len(new) > 1:
        raise TokenAmbiguous(
            f"uri: {len(new)} tokens are uninitialised; name the one to initialise by serial=: "
            f"{', '.join((facts.serial for facts, dummy in new))}"
        )
    for name in _NEW_PINS["initialize"]:
        _require(wish, name, "to initialise the token")
    return _Decision(wish, "initialize", *new[0])


def _require(wish: _Wish, name: _PinName, why: str) -> None:
    if wish.pins[name] is None:
        raise OptionError(f"{name}: is needed {why} {wish.label!r}")


def _check_may_go(wish: _Wish, facts: TokenFacts, token: Any) -> None:
    """A token that holds objects, or whose objects cannot be seen, goes only when its serial number is given."""
    if wish.destroy_objects == facts.serial:
        return
    if wish.destroy_objects is not None:
        raise OptionError(
            f"destroy_objects: the token {facts.label!r} has another serial number; check it with hsm_info"
        )
    if wish.pins["pin"] is None:
        raise TokenNotEmpty(
            f"reinitialize: without pin it is not known whether the token {facts.label!r} is empty; give pin, or "
            f"destroy_objects: {facts.serial} to destroy its contents permanently"
        )
    with session.opened(token, wish.pins["pin"]) as opened:
        count = len(objects.survey(opened))
    if count:
        raise TokenNotEmpty(
            f"reinitialize: the token {facts.label!r} holds {count} objects, which would be lost; give "
            f"destroy_objects: {facts.serial} as well to destroy them permanently"
        )


def _predict(decision: _Decision) -> tuple[protocol.Row, Diff | None]:
    """Without a login: a wrong PIN would count. So whether a PIN would be changed is not known."""
    return _make_row(decision, decision.action, decision.facts)


def _find_new_again(decision: _Decision) -> _Decision:
    """The decision, with a token that is still new: an item before this one may have initialized the one it was for.

    To initialize that one again would destroy what was just made (SoftHSM has one new token at a time).
    """
    if decision.action != "initialize" or decision.facts.initialized:
        return decision
    return _decide_new(decision.wish, libraries.list_tokens(libraries.load(decision.wish.library)))


def _carry_out(decision: _Decision) -> tuple[protocol.Row, Diff | None]:
    action = decision.action
    wish = decision.wish
    token = decision.token
    if action == "initialize":
        answer = calls.init_token(wish.library, decision.facts.slot_id, _choose_first_officer_pin(decision), wish.label)
        if answer:
            raise _init_failed(decision, answer)
        # The token may have moved to another slot.
        wanted = {"token": wish.label, "serial": None if not wish.serial or wish.reinitialize else wish.serial}
        dummy, token = libraries.find(libraries.load(wish.library), wanted)
    if action in ("initialize", "set_pin") and wish.pins["pin"] is not None:
        _set_user_pin(wish, token)
    elif action == "keep":
        action = _change_pins(wish, token)
    return _make_row(decision, action, libraries.facts_of(token.slot.get_token()))


def _choose_first_officer_pin(decision: _Decision) -> str:
    """What the token takes now: a new one may come with a PIN of its own (openCryptoki's), which is changed next."""
    pins = decision.wish.pins
    facts = decision.facts
    has_factory_pin = not facts.initialized and _CHANGE_OFFICERS in facts.flags
    return str(pins["old_so_pin"] if has_factory_pin and pins["old_so_pin"] is not None else pins["so_pin"])


def _init_failed(decision: _Decision, answer: int) -> TokenError:
    label = decision.wish.label
    if answer in (0xA0, 0xA1, 0xA2):  # CKR_PIN_INCORRECT, CKR_PIN_INVALID, CKR_PIN_LEN_RANGE
        own = _CHANGE_OFFICERS in decision.facts.flags
        hint = (
            "and this one has a factory PIN: give that as old_so_pin"
            if own
            else "and a new one a PIN of a length that it supports"
        )
        return WrongPin(
            f"so_pin: the token {label!r} rejected this PIN of the security officer, which was tried once; an "
            f"initialised token requires its current PIN, {hint}"
        )
    return TokenError(f"initialising the token {label!r}: it returned {answer:#x} (PKCS#11 section 3.6)")


def _set_user_pin(wish: _Wish, token: Any) -> None:
    if _CHANGE_OFFICERS in libraries.facts_of(token.slot.get_token()).flags:
        _require(wish, "old_so_pin", "to change the security officer's PIN that came with the token")
        with session.opened(token, wish.pins["old_so_pin"], session.SECURITY_OFFICER) as opened:
            opened.set_pin(wish.pins["old_so_pin"], wish.pins["so_pin"])
    with session.opened(token, wish.pins["so_pin"], session.SECURITY_OFFICER) as opened:
        opened.init_pin(wish.pins["pin"])
    # Writable, since some tokens take a PIN from its user only.
    with session.opened(token, wish.pins["pin"], writable=True) as opened:
        if _CHANGE_USERS in libraries.facts_of(token.slot.get_token()).flags:
            opened.set_pin(wish.pins["pin"], wish.pins["pin"])


def _change_pins(wish: _Wish, token: Any) -> str:
    changed = False
    changes = (
        ("pin", session.USER, wish.pins["pin"], wish.pins["old_pin"]),
        ("so_pin", session.SECURITY_OFFICER, wish.pins["so_pin"], wish.pins["old_so_pin"]),
    )
    for name, who, new, old in changes:
        if new is None or (old is None and who == session.SECURITY_OFFICER):
            continue  # the security officer logs in for a change only
        first = None
        try:
            # Writable: a failed login leaves its session open, and beside one that only reads no officer logs in.
            with session.opened(token, new, who, writable=True):
                continue
        except WrongPin as error:
            if old is None:
                raise
            first = error
        _mistaken_secrets.refuse_new(name, new)
        try:
            # Not tried when the first has left one try: two wrong PINs of one task must not lock the token.
            with session.opened(token, old, who, writable=True) as opened:
                opened.set_pin(old, new)
        except WrongPin as error:
            raise WrongPin(f"{name}: {first}. Then, with old_{name}: {error}") from error
        changed = True
    return "change_pin" if changed else "keep"


_DONE = {"initialize": "initialized", "set_pin": "pin_set", "change_pin": "pin_changed", "keep": "kept"}


def _make_row(decision: _Decision, action: str, after: TokenFacts) -> tuple[protocol.Row, Diff | None]:
    wish = decision.wish
    row: protocol.Row = {
        "uri": wish.text,
        "action": _DONE[action],
        "changed": action != "keep",
        **make_row_of_facts(after),
    }
    if action == "keep":
        return row, None
    title = f"the token {wish.label}"
    before = {"initialized": decision.facts.initialized, "label": decision.facts.label}
    return row, {
        "before_header": title,
        "after_header": title,
        "before": before,
        "after": {"initialized": True, "label": wish.label, "action": _DONE[action]},
    }
