# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Paste the commands of the break-glass pages (recovery without this software) into a shell, as a reader would."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from harness import prerequisites

DOCS = Path(__file__).resolve().parents[3] / "docs"
PAGES = [DOCS / name for name in ("break-glass.md", "break-glass-special.md")]
#: The programs that the pages use in addition to the shell.
PROGRAMS = (
    "openssl",
    "sqlite3",
    "ssss-combine",
    "base64",
    "cat",
    "cp",
    "grep",
    "head",
    "ls",
    "mktemp",
    "mv",
    "od",
    "rm",
    "sed",
    "tail",
    "tr",
)
_END_MARKER = "the step has ended"


def _read_steps() -> dict[str, str]:
    """Return the shell commands of each step in the documentation of manual emergency recovery, by step name."""
    steps = {}
    for page in PAGES:
        steps.update(re.findall(r"<!-- step: ([a-z ]+) -->\n```sh\n(.*?)```\n", page.read_text(), re.DOTALL))
    return steps


STEPS = _read_steps()


class StepFailed(Exception):
    """A step of the page printed STOP and failed."""


class Terminal:
    """An interactive shell that continues after a failed command and has only the given programs in its PATH.

    Attributes:
        folder: The shell's working directory. The page creates one for each key.
    """

    def __init__(
        self, folder: Path, programs: Iterable[str] = PROGRAMS, shell: str = "bash", **variables: object
    ) -> None:
        """Start an interactive shell in ``folder``, with only ``programs`` in its PATH and these ``variables`` set."""
        prerequisites.require("sqlite3", "ssss")
        links = folder / "programs"
        links.mkdir()
        for name in programs:
            program = name if "/" in name else shutil.which(name, path=f"/usr/bin:/bin:{os.environ['PATH']}")
            assert program, f"{name} is not installed: see tests/tools/system-packages"
            (links / Path(name).name).symlink_to(program)
        self.folder = folder
        self._errors = folder / "errors"
        self._made: set[Path] = set()
        environment = {"PATH": links, "LC_ALL": "C.UTF-8", "TMPDIR": folder, **variables}
        with self._errors.open("w") as errors:
            self._shell = subprocess.Popen(
                [f"/bin/{shell}", "-i"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                env={name: str(value) for name, value in environment.items()},
                cwd=folder,
                text=True,
                start_new_session=True,  # an interactive shell would take over the terminal that the tests run in
            )

    def run(self, step: str, **variables: object) -> str:
        """Set shell variables, run the named step of the manual recovery instructions, and return its output.

        Raises:
            StepFailed: The step printed STOP and exited with an error.
        """
        assert self._shell.stdin and self._shell.stdout
        errors_offset = len(self._errors.read_text())
        assignments = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
        self._shell.stdin.write(f'{assignments}{STEPS[step]}echo "{_END_MARKER}: $? $PWD"\n')
        self._shell.stdin.flush()

        lines = []
        while True:
            line = self._shell.stdout.readline()
            if line.startswith(_END_MARKER):
                break
            assert line, f"the shell has ended in the step {step!r}"
            lines.append(line)

        status, directory = line.removeprefix(f"{_END_MARKER}: ").rstrip("\n").split(" ", 1)
        self.folder = Path(directory)
        if self.folder.parent == Path("/dev/shm"):
            self._made.add(self.folder)

        output = "".join(lines)
        errors = self._errors.read_text()[errors_offset:]
        stopped = re.search('(?<!")STOP: ', errors) is not None  # in quotes it is the shell's echo of the step
        assert (status != "0") == stopped and (stopped or output.strip()), (step, status, output, errors)
        if stopped:
            raise StepFailed(f"{step}: {errors}")
        return output

    def close(self) -> None:
        """Exit the shell, and remove the working directories that its commands created in /dev/shm."""
        self._shell.communicate()
        for directory in self._made:
            shutil.rmtree(directory)
