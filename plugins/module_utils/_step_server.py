# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The process that loads a task's code once on an SSH host, and forks a child for each step (ADR 0046).

It talks to plugin_utils/_ansible/host_process.py through its standard input and output. When it has started, it prints
the magic number of its bytecode and a marker, and then repeats this exchange:

1. It reads the code that it lacks and the names to import, imports them, and prints the marker.
2. A child reads Ansible's script for the step, runs it, and prints the module's result. It hands back the code that
   it had to compile, which later children then inherit.
3. It prints the marker again if the child has succeeded. Otherwise it exits with the child's status.

Invariants:

- It never reads a step's options or result, and runs no step itself. No secret, lock or token session outlives a step.
- The code stays in memory. The process listens on nothing, and exits at the end of its input.

No module imports this file. The controller sends its text, so it may import only the standard library.
"""

from __future__ import annotations

import atexit
import gc
import importlib
import io
import marshal
import os
import select
import sys
import zipfile
import zlib
from importlib.machinery import ModuleSpec
from importlib.util import MAGIC_NUMBER
from types import CodeType, ModuleType

#: Each message from the controller begins with its length, in this many bytes.
LENGTH_BYTES = 8
#: A connection or a controller can die without notice. A controller that was only slow starts another process.
_MAX_IDLE_SECONDS = 60
_BYTECODE_HEADER_BYTES = 16
_ZIP_SIGNATURE = b"PK"
_ERRORS = "ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors"
#: A PKCS#11 library is finalized when Python frees its object.
_PKCS11_BINDING = "pkcs11"
_STDIN = 0
_STDOUT = 1


class MemoryImporter:
    """An importer for the union of several zip files in memory."""

    def __init__(self) -> None:
        self._archives_by_path: dict[str, zipfile.ZipFile] = {}
        #: The code of Python modules by name, in the order of their first use.
        self.compiled: dict[str, CodeType] = {}

    def add(self, content: bytes) -> None:
        """Make the files in a zip file importable. It may be compressed as a whole."""
        is_plain = content.startswith(_ZIP_SIGNATURE)
        archive = zipfile.ZipFile(io.BytesIO(content if is_plain else zlib.decompress(content)))
        self._archives_by_path.update(dict.fromkeys(archive.namelist(), archive))

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Describe the Python module with this name, or return None if the controller has not sent it."""
        source_path = self._locate(name)
        if not self._has(source_path):
            return None
        is_package = source_path.endswith("/__init__.py")
        # The base class of loaders is optional, and slow to import.
        spec = ModuleSpec(name, self, origin=f"<payload>/{source_path}", is_package=is_package)  # type: ignore[arg-type]
        spec.has_location = True
        return spec

    def create_module(self, spec: ModuleSpec) -> None:
        """Have Python create an ordinary module object."""

    def exec_module(self, module: ModuleType) -> None:
        """Run a module's code in its namespace."""
        exec(self.get_code(module.__name__), module.__dict__)  # noqa: S102

    def get_code(self, name: str) -> CodeType:
        """Return a module's code."""
        if name not in self.compiled:
            self.compiled[name] = self._compile(name)
        return self.compiled[name]

    def _compile(self, name: str) -> CodeType:
        """Compile a module. As with ``zipimport``, bytecode for this version of Python takes precedence."""
        path = self._locate(name)
        bytecode = self._read(f"{path}c")
        if bytecode.startswith(MAGIC_NUMBER):
            code: CodeType = marshal.loads(bytecode[_BYTECODE_HEADER_BYTES:])  # noqa: S302
            return code
        return compile(self._read(path), f"<payload>/{path}", "exec", dont_inherit=True)

    def _locate(self, name: str) -> str:
        stem = name.replace(".", "/")
        package_path = f"{stem}/__init__.py"
        return package_path if self._has(package_path) else f"{stem}.py"

    def _has(self, source_path: str) -> bool:
        return source_path in self._archives_by_path or f"{source_path}c" in self._archives_by_path

    def _read(self, path: str) -> bytes:
        archive = self._archives_by_path.get(path)
        return archive.read(path) if archive else b""


class _Teardown:
    """Lets a child that has succeeded exit without freeing its objects, which would copy all that it has inherited.

    Python has joined the child's threads by then, and has run the exit handlers that were registered after this one.
    """

    def __init__(self) -> None:
        self.is_needed = True
        atexit.register(self._skip_unless_needed)

    def _skip_unless_needed(self) -> None:
        if not self.is_needed:
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(0)


def serve(marker: bytes) -> None:
    """Run the steps that the controller sends. Only a child returns, or fails as its module does."""
    importer = MemoryImporter()
    sys.meta_path.insert(0, importer)
    gc.disable()  # imports create no garbage
    teardown = _Teardown()
    _report(MAGIC_NUMBER + marker)
    while select.select([_STDIN], [], [], _MAX_IDLE_SECONDS)[0]:
        _load_code(importer)  # 1
        _report(marker)
        from_child, to_parent = os.pipe()
        child = os.fork()
        if child == 0:
            os.close(from_child)
            try:
                _run_step()  # 2
            finally:
                _hand_back_code(importer, to_parent)
            teardown.is_needed = _PKCS11_BINDING in sys.modules
            return
        os.close(to_parent)
        with open(from_child, "rb") as pipe:
            new_code = pipe.read()
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if status != 0:  # 3
            raise SystemExit(status if status > 0 else 128 - status)  # a shell reports a signal in this way
        _report(marker)
        importer.compiled = marshal.loads(new_code) if new_code else {}  # noqa: S302


def _load_code(importer: MemoryImporter) -> None:
    archive = _read_message()
    if archive:
        importer.add(archive)
    for name in [*_read_message().decode().split(), *importer.compiled]:
        importlib.import_module(name)
    importer.compiled.clear()
    gc.freeze()  # a collection in a child would copy all that it has inherited


def _run_step() -> None:
    script = _read_message()
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), _STDIN)  # a program that the step starts must not read later steps
    gc.enable()
    code = compile(script, "<stdin>", "exec", dont_inherit=True)
    try:
        exec(code, {"__name__": "__main__"})  # noqa: S102
    except SystemExit as ending:
        if ending.code not in (0, None):
            raise


def _hand_back_code(importer: MemoryImporter, descriptor: int) -> None:
    """Send the parent the code that this child has imported. The Ansible module itself is run, and not imported."""
    imported = {name: code for name, code in importer.compiled.items() if name in sys.modules}
    with open(descriptor, "wb") as pipe:
        if not sys.modules[_ERRORS].has_missing_libraries():  # recorded in the parent, they would fail all later steps
            pipe.write(marshal.dumps(imported))


def _report(marker: bytes) -> None:
    sys.stdout.flush()
    os.write(_STDOUT, marker)


def _read_message() -> bytes:
    length = int.from_bytes(_read_exactly(LENGTH_BYTES), "big")
    return _read_exactly(length)


def _read_exactly(length: int) -> bytes:
    """Read input without a buffer, which could take in a step's secrets. Exit if the input ends first."""
    content = bytearray()
    while len(content) < length:
        chunk = os.read(_STDIN, length - len(content))
        if not chunk:
            raise SystemExit(0)
        content += chunk
    return bytes(content)
