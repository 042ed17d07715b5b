# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send a module as bytecode to the hosts whose Python reads the controller's, so that they need not compile (ADR 0012).

- Bytecode replaces a file only if Ansible has packed exactly the source that the controller has installed.
- It is the bytecode that the controller itself would run. None comes from a host, and none stays there.
- A module's first use in a run gets the sources, because a conversion pays off only if it is used again.
"""

from __future__ import annotations

import hashlib
import importlib.util
import io
import marshal
import os
import sys
import zipfile
import zlib
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import CodeType

import ansible

from . import run_files, run_notes

_OWN_DIRECTORY = "ansible_collections/keyops/lifecycle/plugins/"
_ANSIBLE_LIBRARIES = "ansible/module_utils/"
#: How bytecode begins if Python is to load it without its source (PEP 552).
_UNCHECKED_HEADER = importlib.util.MAGIC_NUMBER + (0b01).to_bytes(4, "little") + bytes(8)


def is_own_python(interpreter: str) -> bool:
    """Return whether a path on the controller leads to the Python that runs Ansible."""
    return os.path.isabs(interpreter) and os.path.realpath(interpreter) == os.path.realpath(sys.executable)


def supply_for_call(sources: bytes) -> bytes:
    """Return the zip file to put into Ansible's script in the place of a module's."""
    return _supply(sources, convert)


def supply_for_process(sources: bytes) -> bytes:
    """Return what to send to a task's process in the place of a module's zip file."""
    return _supply(sources, _convert_and_compress)


def _supply(sources: bytes, conversion: Callable[[bytes], bytes]) -> bytes:
    """Return the sources for their first use, and then the conversion that one worker has made for the whole run."""
    name = f"bytecode {conversion.__name__} {hashlib.sha256(sources).hexdigest()}"
    if run_notes.claim(name):
        return sources
    with run_notes.lock(name):
        converted = run_files.read_bytes(name)
        if converted is None:
            converted = conversion(sources)
            run_files.write_bytes(name, converted)
    return converted


def _convert_and_compress(sources: bytes) -> bytes:
    """Compress the zip file as a whole. It is then a quarter smaller, and ``ssh -C`` has less work for each host."""
    return zlib.compress(convert(sources, zipfile.ZIP_STORED))


def convert(sources: bytes, compression: int = zipfile.ZIP_DEFLATED) -> bytes:
    """Return a zip file in which ``NAME.pyc`` replaces each ``NAME.py`` that the controller has installed."""
    content = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(sources)) as original,
        zipfile.ZipFile(content, "w", compression, compresslevel=1) as converted,
    ):
        paths = original.namelist()
        if any(path.endswith(".pyc") for path in paths):  # its packer has already chosen what to compile
            return sources
        for path in paths:
            source = original.read(path)
            code = _load_code(path, source)
            if code is None:
                converted.writestr(path, source)
            else:
                converted.writestr(f"{path}c", _UNCHECKED_HEADER + marshal.dumps(_rename(code, f"<payload>/{path}")))
    return content.getvalue()


def _load_code(path: str, source: bytes) -> CodeType | None:
    """Return the code of a packed file, usually from ``__pycache__``; None unless that source is installed."""
    loader = _find_loader(path) if source and path.endswith(".py") else None
    if loader is None or loader.get_data(loader.path) != source:
        return None
    return loader.get_code(loader.name)


def _find_loader(path: str) -> SourceFileLoader | None:
    """Return the loader with which the controller would import a packed file. No file is run to find it."""
    name = path.removesuffix(".py").replace("/", ".")
    if path.startswith(_OWN_DIRECTORY):
        spec = importlib.util.find_spec(name)
        return spec.loader if spec and isinstance(spec.loader, SourceFileLoader) else None
    installed = Path(ansible.__file__).parents[1] / path
    if path.startswith(_ANSIBLE_LIBRARIES) and installed.is_file():
        return SourceFileLoader(name, str(installed))
    return None


def _rename(code: CodeType, file_name: str) -> CodeType:
    """Replace the controller's path in some code. A host would open that path to display a traceback."""
    constants = [_rename(value, file_name) if isinstance(value, CodeType) else value for value in code.co_consts]
    return code.replace(co_filename=file_name, co_consts=tuple(constants))
