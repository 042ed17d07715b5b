# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""With this directory in PYTHONPATH, Python lacks the Linux-only calls and /proc, as on macOS.

This finds code that depends on them. It says nothing about the kernel or the file systems of a Mac.
"""

from __future__ import annotations

import errno
import os
import sys

_PREFIXES = ("sched_getaffinity", "sched_setaffinity", "memfd_", "MFD_", "pidfd_", "eventfd", "posix_fa", "getres")
_NAMES = ("O_PATH", "O_TMPFILE", "O_NOATIME", "O_DIRECT", "fdatasync", "pipe2", "splice", "copy_file_range", "unshare")
_exists = os.path.exists


def _is_absent(path: object) -> bool:
    return f"{path}/".startswith("/proc/")


def _refuse(event: str, arguments: tuple) -> None:
    if event in ("open", "os.listdir", "os.scandir", "os.link", "os.symlink") and _is_absent(arguments[0]):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), arguments[0])
    if event == "ctypes.dlsym" and arguments[1] in ("memfd_create", "prctl"):
        raise AttributeError(arguments[1])


for _name in dir(os):
    if _name in _NAMES or _name.startswith(_PREFIXES) or _name.endswith("xattr"):
        delattr(os, _name)
if hasattr(os, "process_cpu_count"):
    os.process_cpu_count = os.cpu_count
os.path.exists = lambda path: not _is_absent(path) and _exists(path)
sys.addaudithook(_refuse)
