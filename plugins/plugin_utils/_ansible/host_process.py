# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's side of the process that runs a task's steps on an SSH host (module_utils/_step_server.py).

- A step is sent only after the process has confirmed that it is ready. So the caller knows whether a step may have run.
- A step's output is what a call of its own would have given, and is trusted as little.
- A failed step ends the process.
"""

from __future__ import annotations

import base64
import io
import os
import re
import secrets
import selectors
import subprocess
import time
import zipfile
from collections.abc import Callable
from dataclasses import dataclass, field
from importlib.util import MAGIC_NUMBER
from pathlib import Path

from ...module_utils import _step_server

#: Where the Base64 of the zip file begins in Ansible's script.
_START_OF_CODE = re.compile(rb"\nzip_data='")
_MODULE_UTILS = "ansible_collections.keyops.lifecycle.plugins.module_utils"
#: What Ansible's script and every module import.
_COMMON_IMPORTS = ("base64", "pkgutil", "runpy", "tempfile", f"{_MODULE_UTILS}._module")
#: By module, the further flows that nearly every task runs. What a step imports, the process must import again.
_USUAL_FLOWS = {"applied_keys": ("key_rotation", "csr")}
#: The seconds to wait for a process to start. One that takes longer may be waiting for the end of its input.
_START_TIMEOUT = 30.0
_EXIT_TIMEOUT = 5.0
_CHUNK_BYTES = 1 << 16


@dataclass(frozen=True)
class StepScript:
    """Ansible's script for one step, and the code that was taken out of it.

    Attributes:
        module: The module's name within the collection.
        code: A zip file in Base64, which is the same for all steps of the module.
        text: The script, with the step's options and an empty zip file.
    """

    module: str
    code: bytes = field(repr=False)
    text: bytes = field(repr=False)


@dataclass(frozen=True, repr=False)
class StepOutput:
    """What a step has printed, and 0 or else the exit status of the SSH client."""

    status: int
    stdout: bytes
    stderr: bytes


def split_script(module: str, script: bytes) -> StepScript | None:
    """Take the code out of Ansible's script for a module. Return None for a script of an unknown form."""
    match = _START_OF_CODE.search(script)
    if match is None:
        return None
    start = match.end()
    end = script.index(b"'", start)
    return StepScript(module, code=script[start:end], text=script[:start] + script[end:])


def edit_code(script: bytes, edit: Callable[[bytes], bytes]) -> bytes:
    """Return Ansible's script for a module with an edited zip file. A script of an unknown form stays as it is."""
    match = _START_OF_CODE.search(script)
    if match is None:
        return script
    start = match.end()
    end = script.index(b"'", start)
    return script[:start] + base64.b64encode(edit(base64.b64decode(script[start:end]))) + script[end:]


class HostProcess:
    """At most one process at a time, on the host of one task.

    To start it, run the host's Python with ``arguments``, and pass the SSH client to ``attach``.

    Attributes:
        has_failed_to_start: Whether the latest client has run no such process.
        has_timed_out: Whether that became clear only after a long wait.
    """

    def __init__(self, supply_bytecode: Callable[[bytes], bytes] | None = None) -> None:
        """``supply_bytecode`` converts the first zip file for a host whose Python reads the controller's bytecode."""
        self._supply_bytecode = supply_bytecode
        self._reads_own_bytecode = False
        self._marker = f"\nkeyops-ready-{secrets.token_hex(16)}\n".encode()
        self.has_failed_to_start = False
        self.has_timed_out = False
        self._pipes: _Pipes | None = None
        self._sent_modules: set[str] = set()
        self._sent_files: set[str] = set()

    @property
    def program(self) -> bytes:
        """The text that Python reads first."""
        return Path(_step_server.__file__).read_bytes() + f"\nserve({self._marker!r})\n".encode()

    @property
    def arguments(self) -> list[str]:
        # Nothing may be imported from the working directory, which the empty entry stands for.
        statements = (
            "import sys",
            "sys.path[:] = filter(None, sys.path)",
            f"keyops_steps = sys.stdin.buffer.read({len(self.program)})",
            "exec(keyops_steps)",
        )
        return ["-c", "; ".join(statements)]

    @property
    def is_running(self) -> bool:
        return self._pipes is not None

    def attach(self, client: subprocess.Popen[bytes]) -> None:
        """Send the program, and take over the client if the process starts.

        Otherwise the client stays the caller's, with its error messages unread.
        """
        self._pipes = _Pipes(client)
        self._sent_modules.clear()
        self._sent_files.clear()
        deadline = time.monotonic() + _START_TIMEOUT
        self.has_failed_to_start = not self._pipes.exchange(self.program, self._marker, deadline)
        if self.has_failed_to_start:
            self.has_timed_out = time.monotonic() >= deadline
            self._pipes.close()
            self._pipes = None
        else:
            self._reads_own_bytecode = self._pipes.pop_end(len(MAGIC_NUMBER)) == MAGIC_NUMBER
            self._pipes.take_over()

    def run(self, step: StepScript) -> StepOutput | None:
        """Run a step. Return None if there is no process or it has ended; the step has then certainly not begun."""
        pipes = self._pipes
        if pipes is None:
            return None
        code = _frame(self._pack_missing_files(step))
        imports = _frame(" ".join(self._list_imports(step.module)).encode())
        if not pipes.exchange(code + imports, self._marker):
            self.stop()
            return None
        if pipes.exchange(_frame(step.text), self._marker):
            return pipes.pop_output(0)
        self._pipes = None
        return pipes.pop_output(pipes.finish())

    def stop(self) -> None:
        """End the process, if there is one."""
        if self._pipes:
            self._pipes.finish()
            self._pipes = None

    def _pack_missing_files(self, step: StepScript) -> bytes:
        """Return a zip file with the code that the process lacks, or nothing; and count that code as sent."""
        if step.module in self._sent_modules:
            return b""
        content = base64.b64decode(step.code)
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            missing = [path for path in archive.namelist() if path not in self._sent_files]
            if self._sent_files:
                content = _pack(archive, missing)
            elif self._supply_bytecode and self._reads_own_bytecode:
                content = self._supply_bytecode(content)
        self._sent_modules.add(step.module)
        self._sent_files.update(missing)
        return content

    def _list_imports(self, module: str) -> list[str]:
        """Return the Python modules that the steps of an Ansible module usually need."""
        flows = [f"{_MODULE_UTILS}._tasks.{name}" for name in (module.lstrip("_"), *_USUAL_FLOWS.get(module, ()))]
        return [*_COMMON_IMPORTS, *(flow for flow in flows if f"{flow.replace('.', '/')}.py" in self._sent_files)]


class _Pipes:
    """Copies of an SSH client's pipes, which stay open when the code that has started it closes the originals."""

    def __init__(self, client: subprocess.Popen[bytes]) -> None:
        self._client = client
        self._originals = [pipe for pipe in (client.stdin, client.stdout, client.stderr) if pipe]
        self._stdin, self._stdout, self._stderr = (_copy_pipe(pipe.fileno()) for pipe in self._originals)
        self._output = bytearray()
        self._errors = bytearray()
        self._events = selectors.DefaultSelector()
        self._events.register(self._stdout, selectors.EVENT_READ)

    def take_over(self) -> None:
        """Close the originals, and read the error messages from now on."""
        for pipe in self._originals:
            pipe.close()
        self._events.register(self._stderr, selectors.EVENT_READ)

    def exchange(self, message: bytes, marker: bytes, deadline: float | None = None) -> bool:
        """Send a message, and read output until the marker. Return False if the output or the time ends first."""
        try:
            return self._exchange(message, marker, deadline)
        except BaseException:  # a timeout or an interrupt, which must not wait for the step
            self._client.kill()
            raise

    def _exchange(self, message: bytes, marker: bytes, deadline: float | None) -> bool:
        unsent = memoryview(message)
        self._events.register(self._stdin, selectors.EVENT_WRITE)
        searched = 0
        while (position := self._output.find(marker, searched)) < 0:
            searched = max(len(self._output) - len(marker), 0)
            remaining = None if deadline is None else deadline - time.monotonic()
            ready = [key.fileobj for key, _mask in self._events.select(remaining)]
            if self._stdin in ready:
                unsent = self._write(unsent)
            if self._stderr in ready:
                self._read(self._stderr, self._errors)
            if not ready or (self._stdout in ready and not self._read(self._stdout, self._output)):
                return False
        del self._output[position : position + len(marker)]
        return not unsent

    def pop_end(self, length: int) -> bytes:
        """Return and forget the last bytes of the output."""
        end = bytes(self._output[-length:])
        del self._output[-length:]
        return end

    def pop_output(self, status: int) -> StepOutput:
        """Return and forget what was read, without the markers."""
        output = StepOutput(status, bytes(self._output), bytes(self._errors))
        self._output.clear()
        self._errors.clear()
        return output

    def finish(self) -> int:
        """End the client's input, and return its exit status. A client that does not exit is killed."""
        self._stdin.close()
        try:
            self._client.wait(_EXIT_TIMEOUT)
        except subprocess.TimeoutExpired:
            self._client.kill()
        self._errors += self._stderr.read() or b""
        self.close()
        return self._client.wait()

    def close(self) -> None:
        """Close the copies."""
        self._events.close()
        for pipe in (self._stdin, self._stdout, self._stderr):
            pipe.close()

    def _write(self, unsent: memoryview) -> memoryview:
        """Write as much as the pipe takes, and return the rest."""
        try:
            count = self._stdin.write(unsent) or 0
        except BrokenPipeError:  # the client is exiting, and its status will give the cause
            count = len(unsent)
        if count == len(unsent):
            self._events.unregister(self._stdin)
        return unsent[count:]

    def _read(self, pipe: io.FileIO, content: bytearray) -> bool:
        """Append what a pipe has to ``content``, and return whether more may follow."""
        chunk = pipe.read(_CHUNK_BYTES)
        if chunk == b"":
            self._events.unregister(pipe)
            return False
        content += chunk or b""
        return True


def _copy_pipe(descriptor: int) -> io.FileIO:
    copy = os.dup(descriptor)
    os.set_blocking(copy, False)
    return io.FileIO(copy, "r+")


def _frame(message: bytes) -> bytes:
    return len(message).to_bytes(_step_server.LENGTH_BYTES, "big") + message


def _pack(source: zipfile.ZipFile, paths: list[str]) -> bytes:
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for path in paths:
            archive.writestr(path, source.read(path))
    return content.getvalue()
