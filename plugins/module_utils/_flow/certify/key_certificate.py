# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files of requests and certificates, for key_certificate: the controller judges, and this reads and writes.

Step ``look``: the existing files, as results. Nothing but certificates and requests leaves the host, whatever the paths
name. Step ``write``: the relay is ``{"write": [{"path", "content", "digest"}], "remove": [paths]}``. A file is replaced
whole, and only while it is as it was looked at.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils import _files
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify import certificate_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.key_files import choose_next_protection
from ansible_collections.keyops.lifecycle.plugins.module_utils._folders import explain_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, pem

#: Behind the path of a certificate, where tasks of the user's own put what their issuer gave.
HANDED_OVER = ".issued"

#: Of a new certificate, and the widest: everybody may read it.
_MODE = 0o644


def run(task: HostTask) -> FlowResult:
    """See the module's docstring."""
    if task.step == "write":
        _write(task.relay["write"])
        for path in task.relay["remove"]:
            _files.remove(path)
        return FlowResult(True, [])
    _check_paths(task.params["keys"])
    return FlowResult(False, [_look_at(item) for item in task.params["keys"]])


def _check_paths(items: Sequence[dict]) -> None:
    """Raise OptionError unless every file has an absolute path of its own."""
    taken: set[str] = set()
    for item in items:
        for option in ("path", "certificate"):
            path = item[option]
            if not os.path.isabs(path):
                raise OptionError(f"{option}: {path!r} is not an absolute path")
            place = os.path.realpath(path)
            if place in taken:
                raise OptionError(f"{option}: {path} is named twice; give each file a path of its own")
            taken.add(place)


def _look_at(item: dict) -> dict:
    request, dummy_digest = _read(item["path"], certificate_parts.REQUEST)
    certificate, digest = _read(item["certificate"], certificate_parts.CERTIFICATE)
    issued = "" if item["issued"] else _read(item["certificate"] + HANDED_OVER, certificate_parts.CERTIFICATE)[0]
    is_newer = bool(request and certificate) and _read_time_of_change(item["path"]) > _read_time_of_change(
        item["certificate"]
    )
    return {"request": request, "certificate": certificate, "digest": digest, "issued": issued, "newer": is_newer}


def _read_time_of_change(path: str) -> int:
    try:
        return os.stat(path).st_mtime_ns
    except OSError as error:
        raise explain_error(error, path) from error


def _read(path: str, kind: str) -> tuple[str, str]:
    """The certificates or requests in the file, as PEM, and the file's digest; both are empty without one.

    Raises:
        FileError: it holds something else.
    """
    found = certificate_files.read(path)
    if found is None:
        return "", ""
    content = found.file.content
    # What a killed program has left of a certificate counts as none.
    if found.problem and content.strip() and not content.lstrip().startswith(b"-----BEGIN CERTIFICATE"):
        raise FileError(f"{path}: there is no {kind} in it; it is not touched, so name another path")
    if pem.names_private_key(content) or any(part.kind != kind for part in found.parts):
        raise FileError(f"{path}: there is more than a {kind} in it; it is not touched, so name another path")
    return found.text, found.digest


def _write(wanted: Sequence[dict]) -> None:
    seen = [_files.read_existing(new["path"]) for new in wanted]
    for new, existing in zip(wanted, seen):
        if (hashlib.sha256(existing.content).hexdigest() if existing else "") != new["digest"]:
            raise FileError(f"{new['path']}: another process changed it meanwhile; run again")
    protections = [choose_next_protection(existing, None, None, None, _MODE, _MODE) for existing in seen]
    files = [
        _files.NewFile(new["path"], new["content"].encode(), **protection, inherits=True)
        for new, protection in zip(wanted, protections)
    ]
    _files.replace_all(files, seen)
