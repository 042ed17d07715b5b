# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The Win32 calls that Python lacks: access control lists (ACLs), durable renames, locks and crash reports.

Every failure raises OSError. Security descriptors are handled in their text form, SDDL.
"""

from __future__ import annotations

import ctypes
import functools
import msvcrt
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from ctypes import byref, c_void_p, wintypes

assert sys.platform == "win32"  # noqa: S101 - for the type checker

# No prototypes are declared, so each pointer and handle must be passed as a ctypes object, never as an int.
_kernel32 = ctypes.WinDLL("kernel32", use_last_error=True)
_advapi32 = ctypes.WinDLL("advapi32", use_last_error=True)

_CURRENT_PROCESS = wintypes.HANDLE(-1)
_TOKEN_QUERY = 0x8
_TOKEN_USER = 1
_SDDL_REVISION = 1
_OWNER_INFORMATION = 0x1
_DACL_INFORMATION = 0x4
_MOVEFILE_REPLACE_EXISTING = 0x1
_MOVEFILE_WRITE_THROUGH = 0x8
_WER_FAULT_REPORTING_FLAG_NOHEAP = 0x1
#: The system and the administrators, who can take any file, and two placeholders for a file's owner.
_TRUSTED_ACCOUNTS = {"SY", "BA", "OW", "CO"}
#: The account in an entry that allows access: (type;flags;rights;object;inherited object;account).
_ALLOWED_ACCOUNT = re.compile(r"\([OXZ]?A;(?:[^;]*;){4}([^;)]+)")


class _SecurityAttributes(ctypes.Structure):
    _fields_ = (("length", wintypes.DWORD), ("descriptor", c_void_p), ("inherit_handle", wintypes.BOOL))


def exclude_heap_from_crash_reports() -> None:
    """Ask Windows Error Reporting not to collect this process's heap."""
    _kernel32.WerSetFlags(_WER_FAULT_REPORTING_FLAG_NOHEAP)


def move(source: str, target: str, overwrite: bool) -> None:
    """Rename a file, and wait until that is on disk. Without ``overwrite``, a target raises FileExistsError."""
    flags = _MOVEFILE_WRITE_THROUGH
    if overwrite:
        flags |= _MOVEFILE_REPLACE_EXISTING
    _check(_kernel32.MoveFileExW(source, target, flags))


def lock_byte(descriptor: int, offset: int) -> None:
    """Lock one byte of an open file, or raise PermissionError if it is locked."""
    _check(_kernel32.LockFile(wintypes.HANDLE(msvcrt.get_osfhandle(descriptor)), offset, 0, 1, 0))


def unlock_byte(descriptor: int, offset: int) -> None:
    """Release the lock of ``lock_byte``."""
    _check(_kernel32.UnlockFile(wintypes.HANDLE(msvcrt.get_osfhandle(descriptor)), offset, 0, 1, 0))


def create_private_directory(path: str) -> None:
    """Create one directory that is private from the start, and whose files inherit that."""
    with _parse_sddl(_build_private_acl(is_directory=True)) as descriptor:
        attributes = _SecurityAttributes(ctypes.sizeof(_SecurityAttributes), descriptor, False)
        _check(_kernel32.CreateDirectoryW(path, byref(attributes)))


def make_private(path: str) -> None:
    """Replace the ACL of a file or directory with a private one."""
    set_acl(path, _build_private_acl(os.path.isdir(path)))


def set_acl(path: str, sddl: str) -> None:
    """Replace an ACL. Unlike SetNamedSecurityInfo, this leaves the existing files in a directory as they are."""
    with _parse_sddl(sddl) as descriptor:
        _check(_advapi32.SetFileSecurityW(path, _DACL_INFORMATION, descriptor))


def is_private(path: str) -> bool:
    """Return whether only this user, the system and administrators have access; False if no ACL can be read."""
    parts = _OWNER_INFORMATION | _DACL_INFORMATION
    size = wintypes.DWORD()
    _advapi32.GetFileSecurityW(path, parts, None, 0, byref(size))
    descriptor = ctypes.create_string_buffer(size.value)
    if not _advapi32.GetFileSecurityW(path, parts, descriptor, size, byref(size)):
        return False

    owner, _separator, acl = _format_sddl(descriptor, parts).removeprefix("O:").partition("D:")
    allowed = _ALLOWED_ACCOUNT.findall(acl)
    if not allowed:  # without an ACL, as on FAT, everyone has access
        return False
    return {owner, *allowed} <= {_read_current_user(), *_TRUSTED_ACCOUNTS}


def _build_private_acl(is_directory: bool) -> str:
    """Return an ACL that inherits nothing, and gives full access to this user, the system and administrators."""
    inheritance = "OICI" if is_directory else ""
    return "D:P" + "".join(f"(A;{inheritance};FA;;;{account})" for account in (_read_current_user(), "SY", "BA"))


@functools.cache
def _read_current_user() -> str:
    """Return this process's user as SDDL spells it: a SID, or an alias such as LA for the built-in administrator."""
    token = wintypes.HANDLE()
    _check(_advapi32.OpenProcessToken(_CURRENT_PROCESS, _TOKEN_QUERY, byref(token)))
    user = (c_void_p * 32)()  # TOKEN_USER begins with a pointer to the SID, which follows and has at most 68 bytes
    try:
        _check(_advapi32.GetTokenInformation(token, _TOKEN_USER, user, ctypes.sizeof(user), byref(wintypes.DWORD())))
    finally:
        _kernel32.CloseHandle(token)

    with _allocated() as text:
        _check(_advapi32.ConvertSidToStringSidW(c_void_p(user[0]), byref(text)))
        sid = ctypes.wstring_at(text)
    with _parse_sddl(f"O:{sid}") as descriptor:
        return _format_sddl(descriptor, _OWNER_INFORMATION).removeprefix("O:")


@contextmanager
def _parse_sddl(sddl: str) -> Iterator[c_void_p]:
    convert = _advapi32.ConvertStringSecurityDescriptorToSecurityDescriptorW
    with _allocated() as descriptor:
        _check(convert(sddl, _SDDL_REVISION, byref(descriptor), None))
        yield descriptor


def _format_sddl(descriptor: c_void_p | ctypes.Array[ctypes.c_char], parts: int) -> str:
    convert = _advapi32.ConvertSecurityDescriptorToStringSecurityDescriptorW
    with _allocated() as text:
        _check(convert(descriptor, _SDDL_REVISION, parts, byref(text), None))
        return ctypes.wstring_at(text)


@contextmanager
def _allocated() -> Iterator[c_void_p]:
    """Yield a pointer for memory that Windows allocates, and free that afterwards."""
    pointer = c_void_p()
    try:
        yield pointer
    finally:
        _kernel32.LocalFree(pointer)


def _check(succeeded: int) -> None:
    if not succeeded:
        raise ctypes.WinError(ctypes.get_last_error())
