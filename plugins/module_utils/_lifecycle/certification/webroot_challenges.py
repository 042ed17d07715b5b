# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Publish and remove the files of ACME HTTP-01 challenges (RFC 8555 section 8.3).

The files are public, and acme_challenges.py checks their names. The web server's user may own the webroot, so a link at
a file's name is replaced and never followed.
"""

from __future__ import annotations

import contextlib
import os
import tempfile
from collections.abc import Iterator, Mapping

from ..._base.errors import OptionError
from ..._base.fs import selinux_labels
from ..._base.fs.safe_directories import explain_error

_CHALLENGE_DIRECTORY = ".well-known/acme-challenge"


def publish(webroot: str, challenges: Mapping[str, str]) -> None:
    """Write each ACME challenge token's key authorization into the webroot. Existing directories keep their modes."""
    if not os.path.isdir(webroot):
        raise OptionError(
            f"acme.webroot: {webroot} is not a directory on this host. Give the directory that the web server serves"
        )
    directory = os.path.join(webroot, _CHALLENGE_DIRECTORY)
    umask = os.umask(0o022)
    try:
        _create_if_missing(os.path.dirname(directory))
        _create_if_missing(directory)
        for token, key_authorization in challenges.items():
            descriptor, temporary_path = tempfile.mkstemp(dir=directory)
            with os.fdopen(descriptor, "w", encoding="ascii") as file, _open_directory(directory) as parent:
                selinux_labels.label_draft(descriptor, parent, token)
                os.fchmod(descriptor, 0o644)
                file.write(key_authorization)
            os.replace(temporary_path, os.path.join(directory, token))
    except OSError as error:
        raise explain_error(error, directory) from error
    finally:
        os.umask(umask)


def _create_if_missing(path: str) -> None:
    """Create a directory that all users can read, unless it exists."""
    if not os.path.isdir(path):
        with _open_directory(os.path.dirname(path)) as parent, contextlib.suppress(FileExistsError):
            selinux_labels.create_directory(parent, os.path.basename(path), 0o755)


@contextlib.contextmanager
def _open_directory(path: str) -> Iterator[int]:
    """Yield a directory's descriptor. Unlike a key's directory, it may be reached through any user's link."""
    directory = os.open(path, getattr(os, "O_PATH", os.O_RDONLY) | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield directory
    finally:
        os.close(directory)


def withdraw(webroot: str, challenges: Mapping[str, str]) -> None:
    """Remove the files of these ACME challenges from the webroot."""
    for token in challenges:
        path = os.path.join(webroot, _CHALLENGE_DIRECTORY, token)
        try:
            with contextlib.suppress(FileNotFoundError, NotADirectoryError):
                os.unlink(path)
        except OSError as error:
            raise explain_error(error, path) from error
