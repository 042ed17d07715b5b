# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Call PKCS#11 functions through ctypes, where python-pkcs11 does not offer them in the required form.

- ``C_InitToken``, which initializes a token.
- ``C_CloseAllSessions``: python-pkcs11 leaves a session open when a login fails.
- ``C_Initialize`` with arguments: NSS's softokn expects its parameters in a field that only its own structure has.
- Functions without a session, which shows whether the library implements them (capabilities.py).
"""

from __future__ import annotations

import ctypes
import sys
from typing import Any

# Indexes in CK_FUNCTION_LIST (PKCS#11 section 5.2, pkcs11f.h).
_INITIALIZE = 0
_INIT_TOKEN = 9
_CLOSE_ALL_SESSIONS = 14
_CREATE_OBJECT = 20
_COPY_OBJECT = 21
_SET_ATTRIBUTE = 25
_WRAP_KEY = 60

_NOT_SUPPORTED = 0x54  # CKR_FUNCTION_NOT_SUPPORTED
_OS_LOCKING = 2  # CKF_OS_LOCKING_OK


class _Structure(ctypes.Structure):
    """A PKCS#11 structure. On Windows it has no padding (pkcs11.h)."""

    if sys.platform == "win32":
        _pack_ = 1


class _FunctionList(_Structure):
    _fields_ = (("version", ctypes.c_ubyte * 2), ("functions", ctypes.c_void_p * (_WRAP_KEY + 1)))


class _NssArguments(_Structure):
    """NSS's variant of CK_C_INITIALIZE_ARGS (nss/lib/util/pkcs11t.h)."""

    _fields_ = (
        ("mutexes", ctypes.c_void_p * 4),
        ("flags", ctypes.c_ulong),
        ("parameters", ctypes.c_char_p),
        ("reserved", ctypes.c_void_p),
    )


def initialize_nss(path: str, parameters: str) -> int:
    """Initialize NSS's softokn library and return the PKCS#11 return value, 0 for success."""
    arguments = _NssArguments(flags=_OS_LOCKING, parameters=parameters.encode())
    return _call_library_function(path, _INITIALIZE, ctypes.byref(arguments))


def init_token(path: str, slot_id: int, security_officer_pin: str, label: str) -> int:
    """Erase and initialize the token in a slot, and return the PKCS#11 return value, 0 for success.

    This process must have initialized the library.
    """
    pin = security_officer_pin.encode()
    padded = label.encode().ljust(32)
    return _call_library_function(path, _INIT_TOKEN, ctypes.c_ulong(slot_id), pin, ctypes.c_ulong(len(pin)), padded)


def close_all_sessions(path: str, slot_id: int) -> int:
    """Close this process's sessions with the token in a slot, and return the PKCS#11 return value, 0 for success."""
    return _call_library_function(path, _CLOSE_ALL_SESSIONS, ctypes.c_ulong(slot_id))


def can_copy_objects(path: str) -> bool:
    """Return whether the library implements C_CopyObject. The call has no session, so nothing is copied.

    This process must have initialized the library.
    """
    zero = ctypes.c_ulong(0)
    new_handle = ctypes.c_ulong()
    return (
        _call_library_function(path, _COPY_OBJECT, zero, zero, None, zero, ctypes.byref(new_handle)) != _NOT_SUPPORTED
    )


def can_set_attributes(path: str) -> bool:
    """Return whether the library implements C_SetAttributeValue. The call has no session, so nothing is changed.

    This process must have initialized the library.
    """
    zero = ctypes.c_ulong(0)
    return _call_library_function(path, _SET_ATTRIBUTE, zero, zero, None, zero) != _NOT_SUPPORTED


def can_create_objects(path: str) -> bool:
    """Return whether the initialized library implements C_CreateObject. Without a session, nothing is created."""
    zero = ctypes.c_ulong(0)
    new_handle = ctypes.c_ulong()
    return _call_library_function(path, _CREATE_OBJECT, zero, None, zero, ctypes.byref(new_handle)) != _NOT_SUPPORTED


def can_wrap_keys(path: str) -> bool:
    """Return whether the initialized library implements C_WrapKey. Without a session, nothing is wrapped."""
    zero = ctypes.c_ulong(0)
    mechanism = (ctypes.c_void_p * 3)()  # an empty CK_MECHANISM
    size = ctypes.c_ulong()
    return_value = _call_library_function(path, _WRAP_KEY, zero, mechanism, zero, zero, None, ctypes.byref(size))
    return return_value != _NOT_SUPPORTED


def _call_library_function(path: str, index: int, *arguments: Any) -> int:
    """Call the function at this index of the library's function list, and return the PKCS#11 return value."""
    function_list = ctypes.POINTER(_FunctionList)()
    get_function_list = ctypes.CDLL(path).C_GetFunctionList
    get_function_list.restype = ctypes.c_ulong
    return_value = int(get_function_list(ctypes.byref(function_list)))
    if return_value:
        return return_value

    function = ctypes.CFUNCTYPE(ctypes.c_ulong)(function_list.contents.functions[index])
    return int(function(*arguments))
