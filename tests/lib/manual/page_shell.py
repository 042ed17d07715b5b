# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the commands of a documentation page in one shell, and answer their prompts as a reader would."""

from __future__ import annotations

import os
import pty
import re
import secrets
import select
import subprocess
from pathlib import Path

#: OpenSSL's prompt has no space after its colon.
_PROMPT = re.compile(r"(?im)^(code from|.*passphrase|.*again|.*PEM)(?:[^\n]*: | pass phrase:)\Z")
_CODE = re.compile(r"(?:\d{6}[ -]){7}\d{6}")
_REQUEST_ID = re.compile(r"Request ID: +([0-9a-f]{64})")
_STATUS = re.compile(r"@status (\d+)@\r\n")
#: A block that follows ``<!-- fails -->`` must fail in its last command.
_BLOCK = re.compile(r"(<!-- fails -->\n)?```(?:sh|console)\n(.*?)```", re.DOTALL)
_TIMEOUT = 600


class Shell:
    """A bash process with its own pseudo-terminal. ``transcript`` is all of its output so far."""

    def __init__(self, directory: Path, environment: dict[str, str]) -> None:
        """Start bash in ``directory``, with its own pseudo-terminal and a trap that counts failed commands."""
        self.transcript = ""
        self._passphrase = secrets.token_hex(12)
        self._terminal, inner = pty.openpty()
        commands, self._commands = os.pipe()
        self._process = subprocess.Popen(
            ["setsid", "--ctty", "bash", f"/dev/fd/{commands}"],
            cwd=directory,
            env=environment,
            stdin=inner,
            stdout=inner,
            stderr=inner,
            pass_fds=[commands],
        )
        os.close(inner)
        os.close(commands)
        # Count failures, so that a loop in a code block cannot hide a failed command.
        self.run("trap 'failed=$((failed + 1))' ERR")

    def close(self) -> None:
        """Close the shell's input and terminal, and wait for it to exit."""
        os.close(self._commands)
        os.close(self._terminal)
        self._process.wait(timeout=_TIMEOUT)

    def follow(self, text: str) -> str:
        """Run every shell code block in this Markdown text, and return their output."""
        blocks = _BLOCK.findall(text)
        assert blocks, text
        output = ""
        for failure_marker, commands in blocks:
            output += self.run(commands, fails=bool(failure_marker))
        return output

    def run(self, commands: str, fails: bool = False, code: str | None = None) -> str:
        """Run shell commands, answer their prompts, and return the output.

        ``REQUEST_ID`` is replaced with the ID of the latest recovery request. Every command must succeed, except that
        with ``fails`` the last one must fail. ``code`` is the code of a recovery request from outside this shell.
        """
        if "REQUEST_ID" in commands:
            commands = commands.replace("REQUEST_ID", _REQUEST_ID.findall(self.transcript)[-1])
        os.write(self._commands, f'failed=0\n{commands}\necho "@status $failed$(($? != 0))@"\n'.encode())

        output = ""
        status = None
        while not status:
            assert select.select([self._terminal], [], [], _TIMEOUT)[0], output
            output += os.read(self._terminal, 1 << 16).decode(errors="replace")
            prompt = _PROMPT.search(output)
            if prompt:
                is_code = prompt[1].lower() == "code from"
                answer = (code or self._find_code()) if is_code else self._passphrase
                os.write(self._terminal, f"{answer}\n".encode())
            status = _STATUS.search(output)

        self.transcript += output
        assert status[1] == ("11" if fails else "00"), f"{commands}\n{output[-6000:]}"
        return output

    def _find_code(self) -> str:
        """Return the 48-digit authentication code that was printed for the latest recovery request."""
        start = self.transcript.rindex("Request ID:")
        return _CODE.findall(self.transcript[start:])[0]
