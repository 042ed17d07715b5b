# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run this checkout's ``keyops-agent`` in a process of its own, and pipe in what the agent would type."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code

_CHECKOUT = Path(__file__).resolve().parents[3]


def build_argv(python: str = sys.executable) -> list[str]:
    """Return the arguments that start the command with this interpreter."""
    return ["env", f"PYTHONPATH={_CHECKOUT}/agent:{_CHECKOUT}/.build/collections", python, "-m", "keyops_agent"]


def run(
    *arguments: object, typed: Sequence[str] = (), status: int = 0, environment: Mapping[str, str] | None = None
) -> str:
    """Run the command, assert its exit status, and return its output. ``typed`` has a line for each prompt."""
    done = subprocess.run(
        [*build_argv(), *map(str, arguments)],
        input="".join(f"{line}\n" for line in typed),
        env={**os.environ, **(environment or {})},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        check=False,
        timeout=600,
    )
    assert done.returncode == status, done.stdout
    return done.stdout


def enrol(directory: Path, passphrase: str, *options: str) -> str:
    """Enrol an agent who is named like the directory, and return the output."""
    return run("enrol", directory.name, "--dir", directory, *options, typed=[passphrase, passphrase])


def list_answer_arguments(directory: Path, vault_path: Path, step: str = "approve") -> list[object]:
    """Return the arguments that answer an agent's only letter for a step, and put the reply into the vault's inbox."""
    letters = vault_path.parent / "letters"
    (letter,) = letters.glob(f"outbox/{directory.name}-{step}-*")
    return ["answer", letter, "--dir", directory, "--output", letters / "inbox"]


def approve(directory: Path, vault_path: Path, request_id: str, *secrets: str, status: int = 0) -> str:
    """Answer the letter of a recovery request, and return the output. ``secrets`` are the PIN and the passphrase."""
    arguments = list_answer_arguments(directory, vault_path)
    return run(*arguments, typed=[spoken_code.format_code(request_id), *secrets], status=status)
