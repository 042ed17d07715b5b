# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run keyops-agent for Windows in a console under Wine, and type at its prompts as a person does.

The program is the wheel that ``make wine`` has installed, or else the file that KEYOPS_AGENT_EXE names. That file runs
without Python on the PATH.
"""

from __future__ import annotations

import contextlib
import os
import pty
import re
import select
import subprocess
import termios
from collections.abc import Callable
from pathlib import Path

from harness.prerequisites import CHECKOUT

_PROMPT = re.compile(r"^(Code from [^:\n]*|Passphrase of [^:\n]*|New passphrase[^:\n]*): *\Z", re.MULTILINE)
_CLOSING_PROMPT = re.compile(r"Press Enter to close.*\Z")
#: Rows and columns. Wine then neither scrolls nor wraps, so its output is in the order of the text.
_CONSOLE_SIZE = (200, 1000)
_SILENCE_LIMIT = 300


def format_path(path: Path) -> str:
    """Return the Windows path under which Wine shows a file."""
    return "Z:" + str(path).replace("/", "\\")


def run(*arguments: str | Path, reply: Callable[[str], str], status: int = 0) -> str:
    """Run the program, answer each prompt with ``reply``, check the exit status, and return the screen's text."""
    environment = dict(os.environ)
    environment.pop("PYTHONPATH", None)
    program = environment.get("KEYOPS_AGENT_EXE")
    if program:
        environment["WINEPATH"] = ""
    words = [format_path(item) if isinstance(item, Path) else item for item in arguments]
    command = ["setsid", "--ctty", CHECKOUT / "tests/tools/wine", program or "keyops-agent", *words]

    terminal, inner = pty.openpty()
    termios.tcsetwinsize(inner, _CONSOLE_SIZE)
    with subprocess.Popen(command, stdin=inner, stdout=inner, stderr=inner, env=environment) as process:
        os.close(inner)
        try:
            text = _converse(terminal, process, reply)
        finally:
            process.kill()
            os.close(terminal)
    assert process.returncode == status, text
    assert "Traceback" not in text, text
    return text


def _converse(terminal: int, process: subprocess.Popen[bytes], reply: Callable[[str], str]) -> str:
    """Answer prompts until the process exits. Wine's services keep the terminal open for longer."""
    output = b""
    answered_length = 0
    silence = 0.0
    while True:
        if select.select([terminal], [], [], 0.1)[0]:
            with contextlib.suppress(OSError):  # Linux reports the end of the output as an error
                output += os.read(terminal, 65536)
                silence = 0.0
                continue
            process.wait()

        text = _render(output)
        if process.poll() is not None:
            return text
        silence += 0.1
        assert silence < _SILENCE_LIMIT, text

        prompt = _PROMPT.search(text, answered_length)
        if prompt or _CLOSING_PROMPT.search(text, answered_length):
            answered_length = len(text)
            typed = reply(prompt[1]) if prompt else ""
            os.write(terminal, f"{typed}\r".encode())


def _render(output: bytes) -> str:
    """Return the text of a console's output. Wine moves the cursor instead of printing spaces."""
    text = output.decode(errors="replace")
    text = re.sub(r"\x1b\[(\d*)C", lambda move: " " * int(move[1] or 1), text)
    return re.sub(r"\x1b\[[\d;?]*[A-Za-z]|[\r\x08]", "", text)
