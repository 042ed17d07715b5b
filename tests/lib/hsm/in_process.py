# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Use a PKCS#11 library in the test's own process, as if each use had its own, and observe its durable steps."""

from __future__ import annotations

import contextlib
import ctypes
import mmap
from collections.abc import Callable, Iterator, Mapping

import pkcs11
import pytest

#: Every argument of the functions below is an integer or a pointer, which have the same size on Linux.
_WORD = ctypes.c_ulong
#: Each function is given by its index in CK_FUNCTION_LIST (pkcs11f.h) and the number of its arguments.
_GET_ATTRIBUTE_VALUE = (24, 4)
_LOGIN = (18, 4)
#: C_CreateObject, C_CopyObject, C_GenerateKey, C_GenerateKeyPair, C_UnwrapKey and C_DeriveKey. The last argument of
#: each receives the new object's handle.
_CREATING = ((20, 4), (21, 5), (58, 5), (59, 8), (61, 8), (62, 6))
#: C_DestroyObject and C_SetAttributeValue. The second argument is the object's handle.
_CHANGING = ((22, 2), (25, 4))
#: C_InitToken and C_InitPIN.
_INITIALIZING = ((9, 4), (10, 3))
_CKA_TOKEN = 1

#: The library calls these until the process exits.
_installed_wrappers: list[object] = []


class _FunctionList(ctypes.Structure):
    _fields_ = (("version", ctypes.c_ubyte * 2), ("functions", ctypes.c_void_p * 63))


@contextlib.contextmanager
def fresh_library(path: str, environment: Mapping[str, str]) -> Iterator[None]:
    """Let the block initialize a library with these environment variables, and unload it afterwards.

    No session, login or cached object is left for the next block, which may have other tokens.
    """
    # Not mock.patch.dict, which rebuilds the whole environment while a thread of the TPM's library may read it.
    with pytest.MonkeyPatch.context() as patch:
        for name, value in environment.items():
            patch.setenv(name, value)
        try:
            yield
        finally:
            pkcs11.unload(path)


def watch_durable_steps(path: str, on_step: Callable[[], None]) -> None:
    """Call ``on_step`` whenever a library has initialized a token, or created, changed or destroyed a token object.

    Logins and session objects do not count. The library's own table of functions is changed, so it does not matter who
    calls them. That lasts until the process exits: use it in a forked one. ``on_step`` cannot raise an exception.
    """
    functions = _open_function_table(path)
    get_attribute_value = _load_function(functions, *_GET_ATTRIBUTE_VALUE)

    def is_token_object(session: int, handle: int) -> bool:
        value = ctypes.c_ubyte()
        attribute = (_WORD * 3)(_CKA_TOKEN, ctypes.addressof(value), 1)
        status = get_attribute_value(session, handle, ctypes.addressof(attribute), 1)
        return status == 0 and bool(value.value)

    def wrap(function: tuple[int, int]) -> None:
        original = _load_function(functions, *function)

        def call(*arguments: int) -> int:
            is_durable = function in _INITIALIZING
            if function in _CHANGING:
                is_durable = is_token_object(arguments[0], arguments[1])
            status = original(*arguments)
            if status == 0 and function in _CREATING:
                is_durable = is_token_object(arguments[0], _WORD.from_address(arguments[-1]).value)
            if status == 0 and is_durable:
                on_step()
            return status

        wrapper = type(original)(call)
        _installed_wrappers.append(wrapper)
        functions[function[0]] = ctypes.cast(wrapper, ctypes.c_void_p)

    for function in (*_CREATING, *_CHANGING, *_INITIALIZING):
        wrap(function)


@contextlib.contextmanager
def count_rejected_pins(path: str) -> Iterator[list[int]]:
    """Yield a list that gets the return value of each C_Login that a library fails during the block."""
    failures: list[int] = []
    with watch_rejected_pins(path, failures.append):
        yield failures


@contextlib.contextmanager
def watch_rejected_pins(path: str, on_failure: Callable[[int], None]) -> Iterator[None]:
    """Call ``on_failure`` with the return value of each C_Login that a library fails during the block."""
    functions = _open_function_table(path)
    index = _LOGIN[0]
    address = functions[index]
    original = _load_function(functions, *_LOGIN)

    def log_in(*arguments: int) -> int:
        status = original(*arguments)
        if status:
            on_failure(status)
        return status

    wrapper = type(original)(log_in)
    functions[index] = ctypes.cast(wrapper, ctypes.c_void_p)
    try:
        yield
    finally:
        functions[index] = address


def _open_function_table(path: str) -> ctypes.Array:
    """Return a library's table of functions, made writable: some libraries declare it as a constant."""
    table = ctypes.POINTER(_FunctionList)()
    assert ctypes.CDLL(path).C_GetFunctionList(ctypes.byref(table)) == 0
    address = ctypes.addressof(table.contents)
    offset = address % mmap.PAGESIZE
    size = offset + ctypes.sizeof(_FunctionList)
    assert ctypes.CDLL(None).mprotect(_WORD(address - offset), _WORD(size), mmap.PROT_READ | mmap.PROT_WRITE) == 0
    functions: ctypes.Array = table.contents.functions
    return functions


def _load_function(functions: ctypes.Array, index: int, argument_count: int) -> Callable[..., int]:
    prototype = ctypes.CFUNCTYPE(_WORD, *[_WORD] * argument_count)
    return prototype(functions[index])
