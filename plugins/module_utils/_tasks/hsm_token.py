# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Initialize PKCS#11 tokens and set their PINs.

1. Read and check every option.
2. Find every token. An impossible change is an error before anything is changed.
3. Initialize new tokens, set missing user PINs, and change the PINs that are still the old ones.

A token that holds objects is erased only if that is requested twice, the second time with its serial number. A run that
is killed between initializing a token and setting its user PIN leaves it without one, and the next run sets it. A lock
admits one process per library, or two processes could initialize two tokens with the same label.

With ``protected_keys``, a token is erased only if the controller has found its keys unused, and it has no others since.
A token that fails then does not stop the others, unless it was to be erased.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from .._base import messages, mistaken_secrets, receipt_files, rejected_pins
from .._base.errors import (
    KeyopsError,
    OptionError,
    TokenAmbiguous,
    TokenError,
    TokenLibraryError,
    TokenMissing,
    TokenNotEmpty,
    WrongPin,
)
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations import uri
from .._base.messages import Message
from .._base.remedies import offer
from .._lifecycle.key_access.key_files import choose_lock_directory
from .._lifecycle.key_access.token_items import build_token_facts_row
from .._pki.tokens import calls, objects, session
from .._pki.tokens import library as libraries
from .._pki.tokens.library import TokenFacts
from .._protocol import hsm_token as protocol
from .._protocol.common import Diff, ErrorRow
from .._stores.tokens import token_contents

_PinName = Literal["pin", "so_pin", "old_pin", "old_so_pin"]
#: The PINs that each action sets.
_NEW_PINS: dict[str, tuple[_PinName, ...]] = {"initialize": ("so_pin", "pin"), "set_pin": ("pin",)}
_SO_PIN_TO_BE_CHANGED = "SO_PIN_TO_BE_CHANGED"
_USER_PIN_TO_BE_CHANGED = "USER_PIN_TO_BE_CHANGED"
#: CKR_PIN_INCORRECT, CKR_PIN_INVALID and CKR_PIN_LEN_RANGE.
_PIN_ERRORS = (0xA0, 0xA1, 0xA2)
#: The name of each action in the result.
_REPORTED_ACTIONS = {"initialize": "initialized", "set_pin": "pin_set", "change_pin": "pin_changed", "keep": "kept"}


@dataclass(frozen=True)
class _TokenSpec:
    """One validated item of the option ``tokens``; ``text`` is its URI as given."""

    text: str
    library: str
    label: str
    serial: str | None
    pins: protocol.Pins = field(repr=False)
    reinitialize: bool
    destroy_objects: str | None


@dataclass(frozen=True)
class _Decision:
    """The action for one token: ``keep``, ``initialize`` or ``set_pin``. ``facts`` is its state before the action."""

    spec: _TokenSpec
    action: str
    facts: TokenFacts
    token: Any = field(repr=False)


@dataclass
class _Failures:
    """The errors of the tokens that have failed without stopping the others."""

    is_isolating: bool
    by_uri: dict[str, ErrorRow] = field(default_factory=dict)

    @contextlib.contextmanager
    def isolate(self, spec: _TokenSpec) -> Iterator[None]:
        """Record a token's error in the block. A failed erasure is raised, so that no key is generated on the token."""
        try:
            yield
        except TokenError as error:
            if not self.is_isolating or spec.reinitialize:
                raise
            self.by_uri[spec.text] = error.build_row()


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Initialize the tokens in the option ``tokens``, and set or change their PINs.

    Raises:
        KeyopsError: The message names the item or its token. Nothing is changed until all items are validated and their
            tokens are found.
    """
    specs = []
    for number, item in enumerate(task.params["tokens"]):  # 1
        try:
            specs.append(_read_token_spec(item))
        except KeyopsError as error:
            raise type(error)(f"tokens[{number}]: {error.cause}", error.remedy) from error
    distinct_tokens = {(spec.library, spec.label) for spec in specs}
    if len(distinct_tokens) < len(specs):
        raise OptionError("tokens: two items have the same library and label; name each token once")

    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    rows = []
    diffs = []
    with libraries.locked(choose_lock_directory(state_dir, task.check_mode), [spec.library for spec in specs]):
        protected = task.params.get("protected_keys")
        if task.step == protocol.INSPECT.name:
            inspected = [_inspect(spec, protected or []) for spec in specs]
            return FlowResult(False, [contents for contents in inspected if contents])
        request = task.read_relay(protocol.APPLY) or protocol.ApplyRequest(erasable={}, expected=[])
        if protected is not None:
            specs = [_limit_erasure(spec, protected, request["erasable"].get(spec.text)) for spec in specs]

        failures = _Failures(is_isolating=protected is not None)
        decisions = []
        for spec in specs:  # 2
            with failures.isolate(spec):
                decision = _decide(spec)
                if spec.text in request["expected"] and not decision.facts.initialized:
                    messages.refuse(_explain_missing_token(spec), TokenMissing)
                decisions.append(decision)
        for decision in decisions:
            _refuse_mistaken_secrets(decision)

        for decision in decisions:  # 3
            with failures.isolate(decision.spec):
                row, diff = _predict(decision) if task.check_mode else _apply_decision(_reselect_new_token(decision))
                rows.append(row)
                if diff:
                    diffs.append(diff)
    extra = {"failed_tokens": failures.by_uri} if failures.by_uri else {}
    return FlowResult(any(row["changed"] for row in rows), rows, diff=diffs, extra=extra)


def _read_token_spec(item: protocol.TokenItem) -> _TokenSpec:
    """Validate one item of ``tokens``, and read its PIN file if it has one."""
    token_uri = uri.parse(item["uri"])
    if token_uri.module_path is None or token_uri.token is None:
        raise OptionError(
            "uri: name the token and its PKCS#11 library: pkcs11:token=NAME?module-path=/path/of/library.so"
        )
    if token_uri.label is not None or token_uri.object_id is not None or token_uri.manufacturer or token_uri.model:
        raise OptionError(
            "uri: give token=, and serial= if several tokens are uninitialised; no other attribute selects a token "
            "to initialise"
        )
    if token_uri.pin_file is not None and item["pin"] is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")
    if len(token_uri.token.encode()) > 32:
        raise OptionError("uri: a token's label can have at most 32 bytes (PKCS#11)")

    pins = protocol.Pins(pin=item["pin"], so_pin=item["so_pin"], old_pin=item["old_pin"], old_so_pin=item["old_so_pin"])
    if token_uri.pin_file:
        pins["pin"] = session.read_pin_file(token_uri.pin_file)
    if pins["pin"] is not None and pins["pin"] == pins["so_pin"]:
        raise OptionError("pin: it is the same as so_pin; the security officer's PIN must differ from the user PIN")
    if item["destroy_objects"] is not None and not item["reinitialize"]:
        raise OptionError("destroy_objects: it has no effect without reinitialize: true")

    return _TokenSpec(
        text=item["uri"],
        library=token_uri.module_path,
        label=token_uri.token,
        serial=token_uri.serial,
        pins=pins,
        reinitialize=item["reinitialize"],
        destroy_objects=item["destroy_objects"],
    )


def _inspect(spec: _TokenSpec, protected: Sequence[str]) -> protocol.Contents | None:
    """Describe the keys that ``reinitialize`` would destroy; return None if it is not set, or the token is new."""
    if not spec.reinitialize:
        return None
    try:
        library = libraries.load(spec.library)
    except TokenLibraryError:  # the token is then not erased, and step 2 reports the error
        return None
    match = _find_initialized(spec, libraries.list_tokens(library))
    if match is None:
        return None
    facts, token = match  # pylint: disable=unpacking-non-sequence
    pins = [pin for pin in (spec.pins["pin"], spec.pins["old_pin"]) if pin is not None]
    contents = token_contents.inspect(spec.text, facts, token, pins, protected)
    # A rejected PIN leaves its session open. If that remains, C_InitToken fails and reports it.
    calls.close_all_sessions(spec.library, facts.slot_id)
    return contents


def _limit_erasure(spec: _TokenSpec, protected: Sequence[str], unused_ids: Sequence[str] | None) -> _TokenSpec:
    """Return the item without ``reinitialize``, unless the controller has found its token's keys unused.

    Raises:
        TokenNotEmpty: The token has received a key since then.
    """
    if unused_ids is None:
        return replace(spec, reinitialize=False, destroy_objects=None)
    contents = _inspect(spec, protected)
    if contents and (contents["held"] or not set(contents["key_ids"]).issubset(unused_ids)):
        raise TokenNotEmpty(f"reinitialize: the token {spec.label!r} has received a key meanwhile; run again")
    return spec


def _find_initialized(spec: _TokenSpec, tokens: list[tuple[TokenFacts, Any]]) -> tuple[TokenFacts, Any] | None:
    """Return the initialized token that ``spec`` names, or None."""
    matches = []
    for facts, token in tokens:
        if facts.initialized and facts.label == spec.label and spec.serial in (None, facts.serial):
            matches.append((facts, token))
    if len(matches) > 1:
        serials = ", ".join(facts.serial for facts, _token in matches)
        raise TokenAmbiguous(
            f"uri: {len(matches)} tokens have the label {spec.label!r}; name one by serial=: {serials}"
        )
    return matches[0] if matches else None


def _decide(spec: _TokenSpec) -> _Decision:
    """Find the token that ``spec`` names, and decide whether to initialize it, set its user PIN, or leave it as is."""
    tokens = libraries.list_tokens(libraries.load(spec.library))
    match = _find_initialized(spec, tokens)
    if match is None:
        return _decide_for_new_token(spec, tokens)

    facts, token = match  # pylint: disable=unpacking-non-sequence
    if spec.reinitialize:
        _require_pin(spec, "so_pin", "to initialise the token again")
        session.refuse_last_try(facts, session.SECURITY_OFFICER)
        _check_may_erase(spec, facts, token)
        return _Decision(spec, "initialize", facts, token)

    lacks_pin = "USER_PIN_INITIALIZED" not in facts.flags
    # Only the security officer can reset a locked user PIN, and giving so_pin requests that.
    resets_pin = "USER_PIN_LOCKED" in facts.flags and spec.pins["so_pin"] is not None
    if (lacks_pin or resets_pin) and spec.pins["pin"] is not None:
        _require_pin(spec, "so_pin", "to set the user PIN")
        return _Decision(spec, "set_pin", facts, token)
    return _Decision(spec, "keep", facts, token)


def _refuse_mistaken_secrets(decision: _Decision) -> None:
    """Refuse a token's planned action if it would set a PIN with an evident mistake, such as a line break.

    A token's existing PINs are not checked.
    """
    for name in _NEW_PINS.get(decision.action, ()):
        mistaken_secrets.check_new_secret(name, decision.spec.pins[name])


def _decide_for_new_token(spec: _TokenSpec, tokens: list[tuple[TokenFacts, Any]]) -> _Decision:
    """Plan to initialize the only uninitialized token in ``tokens``, or the one with the requested serial number.

    Raise an error if there is no such token or several, or if a PIN for it is missing.
    """
    candidates = []
    for facts, token in tokens:
        if not facts.initialized and spec.serial in (None, facts.serial):
            candidates.append((facts, token))
    if not candidates:
        labels = ", ".join(repr(facts.label) for facts, _token in tokens if facts.initialized) or "none"
        raise TokenMissing(f"uri: there is no token {spec.label!r} and none to initialise; the library has {labels}")
    if len(candidates) > 1:
        serials = ", ".join(facts.serial for facts, _token in candidates)
        raise TokenAmbiguous(
            f"uri: {len(candidates)} tokens are uninitialised; name the one to initialise by serial=: {serials}"
        )

    for name in _NEW_PINS["initialize"]:
        _require_pin(spec, name, "to initialise the token")
    facts, token = candidates[0]
    return _Decision(spec, "initialize", facts, token)


def _explain_missing_token(spec: _TokenSpec) -> Message:
    cause = (
        f"there is no token {spec.label!r}, although this host has had keys on a token with this label. No new token "
        "is initialised in its place"
    )
    remedy = offer("Attach that token or mount its store, and run this again", "correct") + (
        ". If it is gone for good, set lost: replace in the items of its keys; or, to recover them into a new token, "
        "accept this"
    )
    return Message("missing-used-token", cause, remedy, place=spec.text.partition("?")[0])


def _require_pin(spec: _TokenSpec, name: _PinName, purpose: str) -> None:
    """Raise OptionError unless the PIN option with this name is given; ``purpose`` says what it is needed for."""
    if spec.pins[name] is None:
        raise OptionError(f"{name}: is needed {purpose} {spec.label!r}")


def _check_may_erase(spec: _TokenSpec, facts: TokenFacts, token: Any) -> None:
    """Refuse to erase a token unless it is known to be empty or the option ``destroy_objects`` is its serial number."""
    if spec.destroy_objects == facts.serial:
        return
    if spec.destroy_objects is not None:
        raise OptionError(
            f"destroy_objects: the token {facts.label!r} has another serial number; check it with hsm_info"
        )
    if spec.pins["pin"] is None:
        raise TokenNotEmpty(
            f"reinitialize: without pin it is not known whether the token {facts.label!r} is empty; give pin, or "
            f"destroy_objects: {facts.serial} to destroy its contents permanently"
        )

    with session.opened(token, spec.pins["pin"]) as opened:
        count = len(objects.survey(opened))
    if count:
        raise TokenNotEmpty(
            f"reinitialize: the token {facts.label!r} holds {count} objects, which would be lost; give "
            f"destroy_objects: {facts.serial} as well to destroy them permanently"
        )


def _predict(decision: _Decision) -> tuple[protocol.Row, Diff | None]:
    """Return the result entry and Ansible diff that a token's planned action would have, for check mode.

    A change of PIN is not predicted: that needs a login, and the token would count a wrong PIN.
    """
    return _build_row_and_diff(decision, decision.action, decision.facts)


def _reselect_new_token(decision: _Decision) -> _Decision:
    """If the plan is to initialize a new token, select that token again, and return the updated plan.

    An earlier item of the option ``tokens`` may have initialized the one that was chosen.

    Initializing that token a second time would erase it. SoftHSM offers only one uninitialized token at a time.
    """
    if decision.action != "initialize" or decision.facts.initialized:
        return decision
    tokens = libraries.list_tokens(libraries.load(decision.spec.library))
    return _decide_for_new_token(decision.spec, tokens)


def _apply_decision(decision: _Decision) -> tuple[protocol.Row, Diff | None]:
    """Initialize a token, or set or change its PINs, as planned; return its result entry and Ansible diff."""
    action = decision.action
    spec = decision.spec
    token = decision.token
    if action == "initialize":
        _initialize(decision)
        # The token may have moved to another slot.
        serial = spec.serial if spec.serial and not spec.reinitialize else None
        _facts, token = libraries.find(libraries.load(spec.library), {"token": spec.label, "serial": serial})

    if action in ("initialize", "set_pin") and spec.pins["pin"] is not None:
        _set_user_pin(spec, token)
    elif action == "keep":
        action = _change_pins(spec, token)
    return _build_row_and_diff(decision, action, libraries.get_token_facts(token.slot.get_token()))


def _initialize(decision: _Decision) -> None:
    """Call C_InitToken. It counts as a login of the security officer, so a rejected PIN is not tried again."""
    so_pin = _choose_initial_so_pin(decision)
    if rejected_pins.is_rejected(decision.facts, session.SECURITY_OFFICER, so_pin):
        raise _build_init_error(decision, _PIN_ERRORS[0])
    return_value = calls.init_token(decision.spec.library, decision.facts.slot_id, so_pin, decision.spec.label)
    if return_value in _PIN_ERRORS:
        rejected_pins.record(decision.facts, session.SECURITY_OFFICER, so_pin, is_accepted=False)
    if return_value:
        raise _build_init_error(decision, return_value)


def _choose_initial_so_pin(decision: _Decision) -> str:
    """Return the security officer's PIN to pass to C_InitToken for the token that is to be initialized.

    This is the option ``so_pin``, or ``old_so_pin`` for a new token that has a factory PIN, as with openCryptoki. The
    factory PIN is changed afterwards.
    """
    pins = decision.spec.pins
    facts = decision.facts
    has_factory_pin = not facts.initialized and _SO_PIN_TO_BE_CHANGED in facts.flags
    if has_factory_pin and pins["old_so_pin"] is not None:
        return str(pins["old_so_pin"])
    return str(pins["so_pin"])


def _build_init_error(decision: _Decision, return_value: int) -> TokenError:
    """Return the error for a failed C_InitToken."""
    label = decision.spec.label
    if return_value in _PIN_ERRORS:
        if _SO_PIN_TO_BE_CHANGED in decision.facts.flags:
            hint = "and this one has a factory PIN: give that as old_so_pin"
        else:
            hint = "and a new one a PIN of a length that it supports"
        return WrongPin(
            f"so_pin: the token {label!r} rejected this PIN of the security officer, which was tried once; an "
            f"initialised token requires its current PIN, {hint}"
        )
    return TokenError(f"initialising the token {label!r}: it returned {return_value:#x} (PKCS#11 section 3.6)")


def _set_user_pin(spec: _TokenSpec, token: Any) -> None:
    """Set the user PIN as the security officer, after replacing the security officer's factory PIN if required."""
    if _SO_PIN_TO_BE_CHANGED in libraries.get_token_facts(token.slot.get_token()).flags:
        _require_pin(spec, "old_so_pin", "to change the security officer's PIN that came with the token")
        with session.opened(token, spec.pins["old_so_pin"], session.SECURITY_OFFICER) as opened:
            opened.set_pin(spec.pins["old_so_pin"], spec.pins["so_pin"])
        session.record_new_pin(token, session.SECURITY_OFFICER, spec.pins["so_pin"])

    with session.opened(token, spec.pins["so_pin"], session.SECURITY_OFFICER) as opened:
        opened.init_pin(spec.pins["pin"])
    session.record_new_pin(token, session.USER, spec.pins["pin"])

    # The session is writable, because some tokens accept a user PIN only after the user has set it.
    with session.opened(token, spec.pins["pin"], writable=True) as opened:
        if _USER_PIN_TO_BE_CHANGED in libraries.get_token_facts(token.slot.get_token()).flags:
            opened.set_pin(spec.pins["pin"], spec.pins["pin"])


def _change_pins(spec: _TokenSpec, token: Any) -> str:
    """Change a token's user PIN and security officer's PIN from the old to the new values in ``spec``, where needed.

    Return ``change_pin`` if a PIN was changed, and otherwise ``keep``.
    """
    changed = False
    changes = (
        ("pin", session.USER, spec.pins["pin"], spec.pins["old_pin"]),
        ("so_pin", session.SECURITY_OFFICER, spec.pins["so_pin"], spec.pins["old_so_pin"]),
    )
    for option, user_type, new_pin, old_pin in changes:
        if new_pin is None:
            continue
        if old_pin is None and user_type == session.SECURITY_OFFICER:
            continue  # The security officer logs in only to change the PIN.

        first_error = None
        try:
            # A failed login leaves its session open, and a read-only session would block the security officer's login.
            with session.opened(token, new_pin, user_type, writable=True):
                continue  # The token already has the new PIN.
        except WrongPin as error:
            if old_pin is None:
                raise
            first_error = error

        mistaken_secrets.check_new_secret(option, new_pin)
        try:
            # This login is not tried if only one try is left: two wrong PINs of one task must not lock the token.
            with session.opened(token, old_pin, user_type, writable=True) as opened:
                opened.set_pin(old_pin, new_pin)
        except WrongPin as error:
            raise WrongPin(f"{option}: {first_error}. Then, with old_{option}: {error}") from error
        session.record_new_pin(token, user_type, new_pin)
        changed = True
    return "change_pin" if changed else "keep"


def _build_row_and_diff(decision: _Decision, action: str, after: TokenFacts) -> tuple[protocol.Row, Diff | None]:
    """Return a token's entry in the module's ``results``, and its Ansible diff if ``action`` is not ``keep``.

    ``decision`` has the token's options and its state before the action, and ``after`` its state afterwards.
    """
    spec = decision.spec
    row: protocol.Row = {
        "uri": spec.text,
        "action": _REPORTED_ACTIONS[action],
        "changed": action != "keep",
        **build_token_facts_row(after),
    }
    if action == "keep":
        return row, None

    title = f"the token {spec.label}"
    diff: Diff = {
        "before_header": title,
        "after_header": title,
        "before": {"initialized": decision.facts.initialized, "label": decision.facts.label},
        "after": {"initialized": True, "label": spec.label, "action": _REPORTED_ACTIONS[action]},
    }
    return row, diff
