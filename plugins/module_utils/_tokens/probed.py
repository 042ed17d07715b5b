# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a token's probe gave, kept in the state folder: a probe makes RSA keys, which takes seconds on real tokens.

It holds for one token (serial number, maker, model, firmware) behind one library file (path, size, time of change); a
change of any of them asks the token again.
"""

from __future__ import annotations

import hashlib
import os
from dataclasses import asdict
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import probe
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import TokenFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.probe import Finding

_FORMAT = "keyops-probe/1"
_FIELDS = {"asked": dict, "findings": list}


def read_findings(session: Any, library: str, facts: TokenFacts, state_dir: str, keep: bool) -> list[Finding]:
    """What the token enforces, asked now or on an earlier run.

    Args:
        session: writable, with the user logged in.
        library: path of the library.
        keep: whether to write down what is found.

    Raises:
        FileError: the state folder cannot be used.
    """
    cache_key = _describe_question(library, facts)
    directory = os.path.join(state_dir, "probes")
    digest = hashlib.sha256(f"{library} {facts.serial}".encode()).hexdigest()
    path = os.path.join(directory, digest[:32] + ".json")
    cached = _read(path, cache_key)
    if cached is not None:
        return cached

    findings = probe.probe(session)
    if keep:
        safe_files.make_private_folder(state_dir)
        safe_files.make_private_folder(directory)
        content = {"format": _FORMAT, "asked": cache_key, "findings": [asdict(finding) for finding in findings]}
        safe_files.replace(safe_files.NewFile(path, canonical.dumps(content)))
    return findings


def _describe_question(library: str, facts: TokenFacts) -> dict[str, object]:
    status = os.stat(library)
    return {
        "serial": facts.serial,
        "manufacturer": facts.manufacturer,
        "model": facts.model,
        "hardware_version": facts.hardware_version,
        "firmware_version": facts.firmware_version,
        "library": library,
        "size": status.st_size,
        "changed": int(status.st_mtime),
    }


def _read(path: str, cache_key: dict[str, object]) -> list[Finding] | None:
    existing = safe_files.read_existing(path)
    if existing is None:
        return None
    try:
        entry = canonical.load_object(existing.content, _FORMAT, _FIELDS)
        if entry["asked"] != cache_key:
            return None
        if {finding["name"] for finding in entry["findings"]} != set(probe.NAMES):
            return None
        return [Finding(**finding) for finding in entry["findings"]]
    except (FormatError, TypeError, KeyError):
        return None  # Probing again is always safe.
