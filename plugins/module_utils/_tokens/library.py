# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""PKCS#11 libraries, their tokens, and the errors that come from them.

- A library is loaded once per process and from one thread: SoftHSM crashes when threads share what python-pkcs11
  initialises. What a library needs to know at its start goes through its own environment variables
  (``SOFTHSM2_CONF``, ``NSS_LIB_PARAMS``, ...), which a task sets with ``environment``.
- One process at a time logs in (``locked``): SoftHSM answers others with errors meanwhile.
- Whatever a library answers becomes one of our errors: which operation failed, and the name of the PKCS#11 return
  value. Never a PIN.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    MissingLibrary,
    TokenAmbiguous,
    TokenError,
    TokenLibraryError,
    TokenMissing,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_locks
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import calls

# Most hosts have no tokens, so this library is asked for only where one is used.
try:
    import pkcs11
    from pkcs11.exceptions import PKCS11Error
except ImportError:
    pkcs11 = None

#: What NSS's softokn needs to know at its start: ``configdir='sql:/path' certPrefix='' keyPrefix='' secmod='' flags=``.
PARAMETERS = "NSS_LIB_PARAMS"

_INVALID_PIN = "; the PIN's length or characters are not valid for this token"
_DISCONNECTED = "; check that the token is still connected and that its service is running"
_NO_MEMORY = "; it is full, or its service has stopped"
#: What to do about return values that have one usual cause.
_HINTS = {
    "PinLenRange": _INVALID_PIN,
    "PinInvalid": _INVALID_PIN,
    "DeviceError": _DISCONNECTED,
    "DeviceRemoved": _DISCONNECTED,
    "TokenNotPresent": _DISCONNECTED,
    "GeneralError": _DISCONNECTED,
    "SessionHandleInvalid": _DISCONNECTED,
    "FunctionFailed": _DISCONNECTED,
    "DeviceMemory": _NO_MEMORY,
    "HostMemory": _NO_MEMORY,
}
#: The answers of cards that have one cause only, whatever was tried.
_CAUSES = {
    "UserNotLoggedIn": (
        "; the user login is not sufficient: on some cards (OpenPGP, PIV) only the admin can generate or import "
        "keys, with the card's own tool"
    ),
    "FunctionNotSupported": "; it does not support this function",
    "DeviceMemory": "; it is full: free some space on it, and run again",
}
#: Tokens have many answers for it.
PERHAPS_FULL = "; perhaps it is full: free some space on it, and run again"
_PERHAPS_CLOSED = "; perhaps it cannot import such a key, or is full. See its documentation; the key stays in its file"
#: The message of python-pkcs11 for a file that does not load as a library.
_LOADING = "OS exception while loading"
#: The message of the system for a library that depends on a missing one.
_NEEDS_MORE = "cannot open shared object file"
#: Return values that python-pkcs11 hands on without a name (PKCS#11 section 3.6).
_UNNAMED = {"0x68": "KEY_FUNCTION_NOT_PERMITTED", "0x1b": "ACTION_PROHIBITED"}
#: Seconds to wait for another process. A task that makes many RSA keys on a slow token takes minutes.
_PATIENCE = 900


@dataclass(frozen=True)
class TokenFacts:
    """What a token says of itself; all of it is public.

    Attributes:
        slot_id: of the slot that it is in; may change when tokens come and go.
        slot_description: of that slot.
        label, manufacturer, model, serial: without padding; the label is empty before initialisation.
        flags: names of the token's flags, as PKCS#11 calls them without ``CKF_``, sorted.
        hardware_version, firmware_version: ``major.minor``.
    """

    slot_id: int
    slot_description: str
    label: str
    manufacturer: str
    model: str
    serial: str
    flags: tuple[str, ...]
    hardware_version: str
    firmware_version: str

    @property
    def initialized(self) -> bool:
        """Whether the token was initialised (C_InitToken)."""
        return "TOKEN_INITIALIZED" in self.flags


def locked(state_dir: str | None, libraries: Iterable[str]) -> AbstractContextManager[None]:
    """One process at a time, of all that share this state folder, works with the libraries at these paths.

    A library has one lock, however its path is written. Without a state folder nothing is locked.

    Raises:
        FileError: the state folder cannot be used, or another process holds a lock for too long.
    """
    if state_dir is None:
        return nullcontext()
    return file_locks.hold(state_dir, map(os.path.realpath, libraries), _PATIENCE, _explain_blocked)


def _explain_blocked(library: str, holder: str) -> FileError:
    return FileError(
        f"another process has been using {library} for {_PATIENCE // 60} minutes ({holder}); stop it, and run again"
    )


def load(path: str) -> Any:
    """The library at ``path``, initialised.

    Raises:
        MissingLibrary: python-pkcs11 is not installed.
        TokenLibraryError: there is no such library, or it does not start.
    """
    if pkcs11 is None:
        raise MissingLibrary(["pkcs11"])
    if not os.path.isfile(path):
        raise TokenLibraryError(f"uri: there is no PKCS#11 library at {path}; install the token's software")
    try:
        parameters = os.environ.get(PARAMETERS)
        if parameters and "softokn" in path:
            return _remember_start(path, parameters)
        return pkcs11.lib(path)
    except PKCS11Error as error:
        if _LOADING in str(error) and _NEEDS_MORE not in str(error):
            raise TokenLibraryError(
                f"uri: {path} is not a PKCS#11 library for this platform; name the token's own library"
            ) from error
        raise TokenLibraryError(
            f"uri: the PKCS#11 library {path} failed to initialise ({name_of(error)}); check the environment "
            "variables and services that it needs (docs/reference/tokens.md)"
        ) from error


@functools.cache  # A second initialization is an error.
def _remember_start(path: str, parameters: str) -> Any:
    from pkcs11 import _pkcs11

    library = _pkcs11.lib.__new__(_pkcs11.lib, path)  # loaded, but not initialized
    return_value = calls.initialize_nss(path, parameters)
    if return_value:
        raise PKCS11Error(hex(return_value))
    return library


@contextmanager
def token_errors(operation: str) -> Iterator[None]:
    """Turn what the library raises within into TokenError.

    Args:
        doing: what is being done, for the message: ``"generating a key on the token ops"``.
    """
    try:
        yield
    except PKCS11Error as error:
        raise TokenError(f"{operation}: the token returned {answer_of(error)}") from error


def name_of(error: Exception) -> str:
    """The name of a return value, without what the library may have put into the message."""
    if type(error).__name__ != "PKCS11Error":
        return type(error).__name__
    for number, name in _UNNAMED.items():
        if number in str(error).lower():
            return name
    return "an unknown error"


def answer_of(error: Exception) -> str:
    """The name of a return value, and what to do about it where it has one usual cause."""
    return name_of(error) + _HINTS.get(name_of(error), "")


def explain_unwritten(error: Exception) -> str:
    """The same of a key that could not be written."""
    return name_of(error) + _CAUSES.get(name_of(error), PERHAPS_FULL)


def explain_refused(error: Exception) -> str:
    """The same of a key that should have come in from a file."""
    return name_of(error) + _CAUSES.get(name_of(error), _PERHAPS_CLOSED)


def has_one_cause(error: Exception) -> bool:
    """Whether the answer says what is wrong, whatever was asked for."""
    return name_of(error) in _CAUSES


def facts_of(token: Any) -> TokenFacts:
    """The facts of a token of python-pkcs11."""
    flags = []
    for flag in type(token.flags):
        if flag in token.flags and flag.name:
            flags.append(flag.name)
    return TokenFacts(
        slot_id=token.slot.slot_id,
        slot_description=token.slot.slot_description,
        label=token.label,
        manufacturer=token.manufacturer_id,
        model=token.model,
        serial=token.serial.decode("ascii", "replace").strip("\0 "),
        flags=tuple(sorted(flags)),
        hardware_version=_read_version(token.hardware_version),
        firmware_version=_read_version(token.firmware_version),
    )


def list_tokens(library: Any) -> list[tuple[TokenFacts, Any]]:
    """Every token of a loaded library, in the order of their slots, each with its facts."""
    tokens = []
    with token_errors("looking for tokens"):
        for slot in library.get_slots(token_present=True):
            try:
                token = slot.get_token()
            except (pkcs11.TokenNotPresent, pkcs11.TokenNotRecognised):
                continue  # The token was pulled out meanwhile.
            tokens.append((facts_of(token), token))
    return tokens


def find(library: Any, uri_parts: dict[str, str | None]) -> tuple[TokenFacts, Any]:
    """The one initialised token that is wanted.

    Args:
        wanted: ``token`` (its label), ``manufacturer``, ``model``, ``serial``; None for any.

    Raises:
        TokenMissing: there is none.
        TokenAmbiguous: there are several.
    """
    fields = {"token": "label", "manufacturer": "manufacturer", "model": "model", "serial": "serial"}
    criteria = {fields[name]: value for name, value in uri_parts.items() if value is not None}
    labels = []
    matches = []
    for facts, token in list_tokens(library):
        if not facts.initialized:
            continue
        labels.append(facts.label)
        if all(getattr(facts, name) == value for name, value in criteria.items()):
            matches.append((facts, token))

    if not matches:
        raise TokenMissing(_explain_missing(criteria, labels))
    if len(matches) > 1:
        names = ", ".join(f"{facts.label!r} ({facts.serial})" for facts, _token in matches)
        raise TokenAmbiguous(f"uri: {len(matches)} tokens match {criteria}; name one by token= and serial=: {names}")
    return matches[0]


def _explain_missing(criteria: dict[str, str], labels: list[str]) -> str:
    description = ", ".join(f"{name} {value!r}" for name, value in criteria.items())
    if not labels:
        return (
            f"uri: the library sees no token, so none has the {description}; insert the card, and check that its "
            "service (pcscd) is running; a new token must be initialised first, with hsm_token or its vendor's tool"
        )
    return (
        f"uri: no token has the {description}; the library sees {', '.join(map(repr, labels))}. Insert the right card, "
        "or name one of these; a new token must be initialised first, with hsm_token or its vendor's tool"
    )


def _read_version(version: tuple[int, int]) -> str:
    return f"{version[0]}.{version[1]}"
