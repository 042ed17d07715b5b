# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load PKCS#11 libraries, find their tokens, and translate their errors.

- A library is loaded once per process and from one thread: SoftHSM crashes when threads share what python-pkcs11
  initializes. A library is configured through its own environment variables (``SOFTHSM2_CONF``, ``NSS_LIB_PARAMS``,
  ...), which a task sets with ``environment``.
- Only one process at a time logs in (``locked``), because SoftHSM returns errors to the others meanwhile.
- Every library error becomes one of the collection's errors, with the failed operation and the name of the PKCS#11
  return value, and never a PIN.
"""

from __future__ import annotations

import functools
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any

from ..._base.errors import FileError, MissingLibrary, TokenAmbiguous, TokenError, TokenLibraryError, TokenMissing
from ..._base.fs import safe_files
from ..._base.remedies import offer
from . import calls, deviations

# Most hosts have no tokens, so python-pkcs11 is required only when a token is used.
try:
    import pkcs11
    from pkcs11.exceptions import PKCS11Error
except ImportError:
    pkcs11 = None

#: The variable that configures NSS's softokn: ``configdir='sql:/path' certPrefix='' keyPrefix='' secmod='' flags=``.
NSS_PARAMETERS_VARIABLE = "NSS_LIB_PARAMS"

_INVALID_PIN = "; the PIN's length or characters are not valid for this token"
_DISCONNECTED = "; check that the token is still connected and that its service is running"
_NO_MEMORY = "; it is full, or its service has stopped"
#: Remedies for the return values that have one usual cause.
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
#: The return values of cards that have only one cause, whatever the operation.
_CAUSES = {
    "UserNotLoggedIn": (
        "; the user login is not sufficient: on some cards (OpenPGP, PIV) only the admin can generate or import "
        "keys, with the card's own tool"
    ),
    "FunctionNotSupported": "; it does not support this function",
    "DeviceMemory": "; it is full: free some space on it, and run again",
}
#: A full token may return one of many values.
PERHAPS_FULL = "; perhaps it is full: free some space on it, and run again"
_PERHAPS_NO_IMPORT = "; perhaps it cannot import such a key, or is full. See its documentation"
#: The message of python-pkcs11 for a file that does not load as a library.
_LOAD_FAILURE = "OS exception while loading"
#: The message of the system for a library that depends on a missing one.
_MISSING_DEPENDENCY = "cannot open shared object file"
#: The return values that python-pkcs11 has no name for (PKCS#11 section 3.6).
_UNNAMED_RETURN_VALUES = {"0x68": "KEY_FUNCTION_NOT_PERMITTED", "0x1b": "ACTION_PROHIBITED"}
#: Seconds to wait for another process. A task that generates many RSA keys on a slow token takes minutes.
_LOCK_TIMEOUT = 900


@dataclass(frozen=True)
class TokenFacts:
    """The public information that a token reports about itself.

    Attributes:
        slot_id: The ID of its slot, which may change when tokens are added or removed.
        label, manufacturer, model, serial: Without padding. The label is empty before initialization.
        flags: The sorted PKCS#11 names of the token's flags, without ``CKF_``.
        hardware_version, firmware_version: In the form ``major.minor``.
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
        """Whether the token was initialized (C_InitToken)."""
        return "TOKEN_INITIALIZED" in self.flags

    @property
    def awaits_user_pin(self) -> bool:
        """Whether the token needs a login, but its initialization has not yet set the user PIN (C_InitPIN)."""
        return "LOGIN_REQUIRED" in self.flags and "USER_PIN_INITIALIZED" not in self.flags


def locked(state_dir: str | None, libraries: Iterable[str]) -> AbstractContextManager[None]:
    """Lock the PKCS#11 libraries at these paths against other processes that use this state directory.

    A library has one lock, however its path is written. Without a state directory nothing is locked.

    Raises:
        FileError: The state directory cannot be used, or another process holds a lock for too long.
    """
    if state_dir is None:
        return nullcontext()
    return safe_files.hold_locks(state_dir, map(os.path.realpath, libraries), _LOCK_TIMEOUT, _explain_lock_timeout)


def _explain_lock_timeout(library: str, holder: str) -> FileError:
    """Return the error that the process ``holder`` has locked a PKCS#11 library for too long."""
    return FileError(
        f"another process has been using {library} for {_LOCK_TIMEOUT // 60} minutes ({holder}); stop it, and run again"
    )


def load(path: str) -> Any:
    """Load and initialize the PKCS#11 library at ``path``.

    Raises:
        MissingLibrary: python-pkcs11 is not installed, or was built for another Python.
        TokenLibraryError: There is no such library, or it fails to initialize.
    """
    if pkcs11 is None:
        raise MissingLibrary(["pkcs11"])
    if not os.path.isfile(path):
        raise TokenLibraryError(f"uri: there is no PKCS#11 library at {path}; install the token's software")
    try:
        parameters = os.environ.get(NSS_PARAMETERS_VARIABLE)
        if parameters and "softokn" in path:
            return _load_nss(path, parameters)
        return pkcs11.lib(path)
    except ImportError as error:  # python-pkcs11 imports its compiled part only now
        raise _explain_foreign_build() from error
    except PKCS11Error as error:
        if _LOAD_FAILURE in str(error) and _MISSING_DEPENDENCY not in str(error):
            raise TokenLibraryError(
                f"uri: {path} is not a PKCS#11 library for this platform; name the token's own library"
            ) from error
        raise TokenLibraryError(
            f"uri: the PKCS#11 library {path} failed to initialise ({get_error_name(error)}); check the environment "
            "variables and services that it needs (docs/reference/token-devices.md)"
        ) from error


def _explain_foreign_build() -> MissingLibrary:
    """Return the error that this Python cannot import the compiled part of python-pkcs11."""
    cause = f"python-pkcs11 in {os.path.dirname(pkcs11.__file__)} was built for another Python"
    remedy = (
        "Set ansible_python_interpreter to that Python, or install the library again with: "
        f"{sys.executable} -m pip install --force-reinstall python-pkcs11"
    )
    return MissingLibrary(cause, offer(remedy, "correct"))


def unload(path: str) -> None:
    """Finalize a library that has no open session, so that ``load`` initializes it again."""
    pkcs11.unload(path)


@functools.cache  # A second initialization is an error.
def _load_nss(path: str, parameters: str) -> Any:
    """Load NSS's softokn and initialize it with these parameters, which python-pkcs11 cannot pass."""
    from pkcs11 import _pkcs11

    library = _pkcs11.lib.__new__(_pkcs11.lib, path)  # loaded, but not initialized
    return_value = calls.initialize_nss(path, parameters)
    if return_value:
        raise PKCS11Error(hex(return_value))
    return library


@contextmanager
def token_errors(operation: str) -> Iterator[None]:
    """Translate PKCS#11 errors in the block into TokenError; ``operation`` is a phrase such as "inspecting a token"."""
    try:
        yield
    except PKCS11Error as error:
        raise TokenError(f"{operation}: the token returned {describe_error(error)}") from error


def get_error_name(error: Exception) -> str:
    """Return the name of a PKCS#11 error, without any text that the library has put into the message."""
    if type(error).__name__ != "PKCS11Error":
        return type(error).__name__
    for number, name in _UNNAMED_RETURN_VALUES.items():
        if number in str(error).lower():
            return name
    return "an unknown error"


def describe_error(error: Exception) -> str:
    """Return the name of a PKCS#11 error, with a remedy if it has one usual cause."""
    return get_error_name(error) + _HINTS.get(get_error_name(error), "")


def describe_write_error(error: Exception) -> str:
    """Return the name and the likely cause of a PKCS#11 error from writing an object."""
    return get_error_name(error) + _CAUSES.get(get_error_name(error), PERHAPS_FULL)


def describe_import_error(error: Exception) -> str:
    """Return the name and the likely cause of a PKCS#11 error from importing a key."""
    return get_error_name(error) + _CAUSES.get(get_error_name(error), _PERHAPS_NO_IMPORT)


def has_one_cause(error: Exception) -> bool:
    """Return whether a PKCS#11 error names its cause: insufficient login, unsupported function, or full token."""
    return get_error_name(error) in _CAUSES


def expose_all_operations(key: Any) -> Any:
    """Return the python-pkcs11 key with methods for all operations, so that only the token can refuse one."""
    from pkcs11 import _pkcs11

    missing_mixins = []
    for name in ("DecryptMixin", "SignMixin", "DeriveMixin", "WrapMixin", "UnwrapMixin"):
        mixin = getattr(_pkcs11, name)
        if not isinstance(key, mixin):
            missing_mixins.append(mixin)
    key_class = type("Unguarded", (*missing_mixins, type(key)), {})
    return key_class(key.wrapper)


def get_token_facts(token: Any) -> TokenFacts:
    """Return the public information of a python-pkcs11 token."""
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
        hardware_version=_format_version(token.hardware_version),
        firmware_version=_format_version(token.firmware_version),
    )


def list_tokens(library: Any) -> list[tuple[TokenFacts, Any]]:
    """Return every token of a loaded library with its public information, in slot order."""
    tokens = []
    with token_errors("looking for tokens"):
        for slot in library.get_slots(token_present=True):
            try:
                token = slot.get_token()
            except (pkcs11.TokenNotPresent, pkcs11.TokenNotRecognised):
                continue  # The token was pulled out meanwhile.
            deviations.register_slot(slot, library)
            tokens.append((get_token_facts(token), token))
    return tokens


def find(library: Any, uri_parts: dict[str, str | None]) -> tuple[TokenFacts, Any]:
    """Return the only initialized token that matches these parts of a PKCS#11 URI.

    Args:
        uri_parts: ``token`` (the label), ``manufacturer``, ``model`` and ``serial``. None matches any value.

    Raises:
        TokenMissing: No token matches.
        TokenAmbiguous: Several tokens match.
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
        raise TokenMissing(_explain_missing_token(criteria, labels))
    if len(matches) > 1:
        names = ", ".join(f"{facts.label!r} ({facts.serial})" for facts, _token in matches)
        raise TokenAmbiguous(f"uri: {len(matches)} tokens match {criteria}; name one by token= and serial=: {names}")
    return matches[0]


def _explain_missing_token(criteria: dict[str, str], labels: list[str]) -> str:
    """Return the message that no token matches ``criteria``, with the ``labels`` of the tokens present."""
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


def _format_version(version: tuple[int, int]) -> str:
    return f"{version[0]}.{version[1]}"
