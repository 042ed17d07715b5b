# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open sessions on a token, with one login per process and no login that could lock the token.

A wrong PIN is tried once in a run (_base/rejected_pins.py). If the token reports that the next wrong PIN locks it, the
PIN is not tried at all: a play over many hosts, run twice, must never lock a token that its owner then has to send in.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ..._base import portability, rejected_pins
from ..._base.errors import OptionError, TokenError, WrongPin
from ..._base.fs import safe_files
from ..._base.locations.uri import TokenUri
from ..._base.remedies import offer
from . import library as libraries
from .library import TokenFacts, get_token_facts, token_errors

try:
    import pkcs11
    from pkcs11.attributes import AttributeMapper
except ImportError:
    pkcs11 = None

USER = "user"
SECURITY_OFFICER = "security officer"
_FLAG_PREFIXES = {USER: "USER_PIN", SECURITY_OFFICER: "SO_PIN"}


@contextmanager
def opened(token: Any, pin: str | None = None, user_type: str = USER, writable: bool = False) -> Iterator[Any]:
    """Yield a python-pkcs11 session. If a PIN is given, log in as the user or the security officer.

    Raises:
        WrongPin: The PIN is wrong, or was not tried because the next wrong one would lock the token.
        TokenError: The token refuses.
    """
    # Read the flags again: python-pkcs11 caches them, and another process may have used up tries since.
    with token_errors("inspecting a token"):
        facts = get_token_facts(token.slot.get_token())

    login = {}
    if pin is not None:
        if rejected_pins.is_rejected(facts, user_type, pin):
            raise WrongPin(_explain_wrong_pin(facts, token, user_type))
        refuse_last_try(facts, user_type)
        keyword = "user_pin" if user_type == USER else "so_pin"
        login[keyword] = pin
    try:
        session = token.open(rw=writable or user_type == SECURITY_OFFICER, attribute_mapper=_build_mapper(), **login)
    except (pkcs11.PinIncorrect, pkcs11.PinLenRange, pkcs11.PinInvalid) as error:
        rejected_pins.record(facts, user_type, str(pin), is_accepted=False)
        raise WrongPin(_explain_wrong_pin(facts, token, user_type)) from error
    except pkcs11.PinLocked as error:
        raise WrongPin(
            f"pin: the token {facts.label!r} is locked for the {user_type}; {_explain_how_to_unlock(user_type)}"
        ) from error
    except pkcs11.UserPinNotInitialized as error:
        raise WrongPin(f"pin: the token {facts.label!r} has no user PIN yet; set one with hsm_token") from error
    except pkcs11.UserAlreadyLoggedIn as error:
        raise TokenError(
            f"this task is already logged in to the token {facts.label!r}: the requester's signing key cannot be on "
            "the token that the keys are recovered into; sign with a key in a file, or on another token"
        ) from error
    except pkcs11.PKCS11Error as error:
        raise TokenError(
            f"logging in to the token {facts.label!r}: it returned {libraries.get_error_name(error)}"
        ) from error

    if pin is not None:
        rejected_pins.record(facts, user_type, pin, is_accepted=True)
    with token_errors(f"using the token {facts.label!r}"):
        try:
            yield session
        finally:
            with suppress(pkcs11.UserNotLoggedIn):  # Some cards log the user out when they refuse an operation.
                session.close()


def _build_mapper() -> Any:
    """Return python-pkcs11's attribute decoder, extended to read ALLOWED_MECHANISMS as a list of numbers."""
    mapper = AttributeMapper()
    mapper.register_handler(
        pkcs11.Attribute.ALLOWED_MECHANISMS, bytes, lambda value: [item[0] for item in struct.iter_unpack("L", value)]
    )
    return mapper


def record_new_pin(token: Any, user_type: str, pin: str | None) -> None:
    """Allow logins with a PIN that has just been set, even if the token has rejected it earlier in this run."""
    rejected_pins.record(get_token_facts(token.slot.get_token()), user_type, str(pin), is_accepted=True)


def choose_pin(pin: str | None, uri: TokenUri) -> str:
    """Return the user PIN from the option, or from the file that the URI's pin-source names.

    Raises:
        OptionError: Neither or both are given.
        FileError: The file cannot be read.
    """
    if pin is not None and uri.pin_file is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")
    if uri.pin_file is not None:
        return read_pin_file(uri.pin_file)
    if not pin:
        remedy = offer("give pin, or pin-source=file:/path in its URI", "correct")
        raise OptionError("pin: is missing; a key on a token requires the user PIN", remedy)
    return pin


def read_pin_file(path: str) -> str:
    """Return the first line of a PIN file, without the line break.

    Raises:
        OptionError: Other users can read or write the file, or it contains no PIN.
        FileError: The file cannot be read.
    """
    content = safe_files.read_file(path, follow_links=True)
    if safe_files.is_open_to_others(path):
        remedy = "give it the mode 0600 or 0640" if portability.IS_POSIX else "keep it in your agent directory"
        raise OptionError(f"pin-source: others can read or write {path}; {remedy}")
    try:
        pin = content.decode("utf-8").split("\n", 1)[0].rstrip("\r")
    except UnicodeDecodeError as error:
        raise OptionError(f"pin-source: {path} is not UTF-8 text") from error
    if not pin:
        raise OptionError(f"pin-source: the first line of {path} is empty; put the PIN there")
    return pin


def refuse_last_try(facts: TokenFacts, user_type: str) -> None:
    """Raise WrongPin if the token is locked for this user type, or if the next wrong PIN would lock it."""
    if f"{_FLAG_PREFIXES[user_type]}_LOCKED" in facts.flags:
        raise WrongPin(
            f"pin: the token {facts.label!r} is locked for the {user_type}; {_explain_how_to_unlock(user_type)}"
        )
    if f"{_FLAG_PREFIXES[user_type]}_FINAL_TRY" in facts.flags:
        raise WrongPin(
            f"pin: one more wrong PIN locks the token {facts.label!r} for the {user_type}, so it was not tried; log "
            "in once with another tool (pkcs11-tool --login --list-objects), which resets the retry counter"
        )


def _explain_wrong_pin(before: TokenFacts, token: Any, user_type: str) -> str:
    """Return the message for a rejected PIN, with what the token now reports about the remaining tries."""
    # The failed login has changed the flags, so read them again.
    flags = get_token_facts(token.slot.get_token()).flags
    prefix = _FLAG_PREFIXES[user_type]
    if f"{prefix}_LOCKED" in flags:
        tries_left = f"it is locked now; {_explain_how_to_unlock(user_type)}"
    elif f"{prefix}_FINAL_TRY" in flags:
        tries_left = "one try is left"
    elif f"{prefix}_COUNT_LOW" in flags:
        tries_left = "it counts wrong PINs, and some tries are left"
    else:
        tries_left = "it does not report how many tries are left"
    rejection = f"the token {before.label!r} rejected this PIN of the {user_type}"
    return f"pin: {rejection}, which was tried once in this run; {tries_left}"


def _explain_how_to_unlock(user_type: str) -> str:
    """Return advice on how to unlock a token after too many wrong PINs."""
    if user_type == USER:
        return "its security officer can set a new PIN"
    return "only the vendor's reset procedure can unlock it"
