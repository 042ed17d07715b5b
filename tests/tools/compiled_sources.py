# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compile each file of a packed module only once for all plays of the tests (ansible/kept_modules.py)."""

from __future__ import annotations

import hashlib
import marshal
import os
import sys
import types
import uuid
from pathlib import Path
from typing import Any

_CACHE = Path(__file__).resolve().parents[2] / ".build/cache/compiled"


def compile_once(source: bytes | str, filename: str, **options: Any) -> types.CodeType:
    """Return what ``compile`` returns. The cache key covers all arguments and the Python, so no entry is ever stale."""
    digest = hashlib.sha256(repr((sys.version, sys.flags.optimize, filename, options)).encode())
    digest.update(source if isinstance(source, bytes) else source.encode())
    path = _CACHE / digest.hexdigest()
    if os.access(path, os.R_OK):
        return marshal.loads(path.read_bytes())

    code = compile(source, filename, **options)
    _CACHE.mkdir(parents=True, exist_ok=True)
    write_atomically(path, marshal.dumps(code))
    return code


def write_atomically(path: Path, content: bytes) -> None:
    """Write a file that other processes may be reading or writing too."""
    draft = path.with_name(f"draft-{uuid.uuid4().hex}")
    draft.write_bytes(content)
    draft.replace(path)
