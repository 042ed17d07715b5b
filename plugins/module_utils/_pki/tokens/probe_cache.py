# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Cache a token's probe results in the state directory, because generating its RSA keys takes seconds on real tokens.

An entry is valid for one token (serial number, manufacturer, model, versions) and one library file (path, size,
modification time). If any of these changes, the token is probed again.
"""

from __future__ import annotations

import hashlib
import os
from dataclasses import asdict
from typing import Any

from ..._base.errors import FormatError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from . import probe
from .library import TokenFacts
from .probe import Finding

_FORMAT = "keyops-probe/1"
_FIELDS = {"asked": dict, "findings": list}


def read_findings(session: Any, library: str, facts: TokenFacts, state_dir: str, update_cache: bool) -> list[Finding]:
    """Return the results of testing which key restrictions a token enforces, from the cache or by running the tests.

    Args:
        session: A writable session in which the user is logged in.
        library: The path of the PKCS#11 library.
        state_dir: The directory that contains the cache.
        update_cache: Whether to write new results to the cache.

    Raises:
        FileError: The state directory cannot be used.
    """
    cache_key = _build_cache_key(library, facts)
    directory = os.path.join(state_dir, "probes")
    digest = hashlib.sha256(f"{library} {facts.serial}".encode()).hexdigest()
    path = os.path.join(directory, digest[:32] + ".json")
    cached = _read_cache(path, cache_key)
    if cached is not None:
        return cached

    findings = probe.probe(session)
    if update_cache:
        safe_files.create_private_directory(state_dir)
        safe_files.create_private_directory(directory)
        content = {"format": _FORMAT, "asked": cache_key, "findings": [asdict(finding) for finding in findings]}
        safe_files.replace(safe_files.NewFile(path, canonical.dumps(content)))
    return findings


def _build_cache_key(library: str, facts: TokenFacts) -> dict[str, object]:
    """Return the token's identity and versions, and its library's path, size and modification time.

    Cached results of testing the token are valid only while these stay the same.
    """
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


def _read_cache(path: str, cache_key: dict[str, object]) -> list[Finding] | None:
    """Return the cached results of testing which key attributes a token enforces.

    Return None if the file is missing or invalid, or was written for other tests or another ``cache_key``.
    """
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
