# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep two runs from changing a host's rotations at once, and let a run detect that another has overtaken it.

The lock is held for one call. Between its calls, a run compares the fingerprints of its keys.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

from ..._base.errors import FileError
from ..._base.formats import canonical
from ..._base.fs import file_locks
from ..._base.locations.location import KeyLocation, build_successor_name
from ..._base.remedies import offer
from ..._pki.keys import reference
from . import replaced_keys, rotation_files

#: In seconds. The holder may be generating many large RSA keys.
_TIMEOUT = 900.0


@contextmanager
def hold(state_dir: str, check_mode: bool) -> Iterator[None]:
    """Hold the rotation lock of a state directory; blocks may be nested. Check mode locks and creates nothing.

    Take it before the lock of any token.

    Raises:
        FileError: The state directory cannot be used, or another process holds the lock for too long.
    """
    if check_mode:
        yield
        return
    with file_locks.hold(state_dir, ["rotation"], _TIMEOUT, _build_timeout_error, prefix="rotation-"):
        yield


def _build_timeout_error(_subject: str, holder: str) -> FileError:
    remedy = offer("Run again when it has finished", "repeat")
    return FileError(f"another run is changing this host's keys: {holder}", remedy)


def compute_fingerprint(item: rotation_files.RotationPaths, state_dir: str) -> str:
    """Return a digest that changes with any file of a key, of its successor or of its switch. No file is read."""
    options: list[rotation_files.FileOption] = []
    location = item["key"]
    if KeyLocation.parse(location).file is not None:
        location = reference.parse_path(location).path
        options.append("key")
    if item["certificate"]:
        options.append("certificate")
    if item["request"]:
        options.append("request")

    # The record of replaced keys is the only trace of a finished rotation of a key without any file.
    paths = [
        rotation_files.get_pending_switch_path(state_dir, location),
        replaced_keys.get_state_file_path(state_dir, location),
    ]
    for option in options:
        path = rotation_files.get_path(item, option)
        paths.append(path)
        if os.path.islink(path):
            paths.append(os.path.realpath(path))
        paths.append(build_successor_name(rotation_files.build_base_path(item, option)))

    identities = [_describe_identity(path) for path in paths]
    return canonical.hash_bytes("\n".join(identities).encode())


def _describe_identity(path: str) -> str:
    """Return a file's inode, size and modification time, or the number of the error that hides them."""
    try:
        status = os.lstat(path)
    except OSError as error:  # usually a missing file; the step that needs the file reports any other cause
        return f"error {error.errno}"
    return f"{status.st_ino} {status.st_size} {status.st_mtime_ns}"
