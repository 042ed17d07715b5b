# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover every archived key of an owner with only the commands of docs/break-glass.md, and print the key IDs.

    opened_alone.py VAULT OWNER AGENT_DIRECTORY...

Each agent's directory is named after the agent, and contains the agent's keys and the file ``passphrase``. The commands
run with a version of OpenSSL that supports ML-KEM.
"""

from __future__ import annotations

import contextlib
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import other_openssl

from manual.break_glass import PROGRAMS, Terminal


def main(vault: str, owner: str, *agents: str) -> None:
    """Recover an owner's archived keys with the documented emergency shell commands, and print each key ID.

    ``vault`` is the key archive's SQLite file. ``agents`` are directories with the recovery agents' private keys.
    """
    openssl = str(other_openssl.find("3.6"))
    other_programs = [name for name in PROGRAMS if name != "openssl"]
    programs = [openssl, *other_programs]
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for agent in map(Path, agents):
            _decrypt_agent_keys(openssl, agent, directory / agent.name)

        with contextlib.closing(Terminal(directory, programs, VAULT=vault)) as terminal:
            newest = _parse_newest_revisions(terminal.run("list"), owner)
            for key_id, (revision, share_indexes) in newest.items():
                terminal.run("take", KEY_ID=key_id, REVISION=revision, GROUP=0)
                for agent in map(Path, agents):
                    keys = directory / agent.name
                    share_index = share_indexes[agent.name]
                    if (terminal.folder / f"layered-{share_index}.der").exists():
                        terminal.run("take layer off", PLACE=share_index, POST_QUANTUM_KEY=keys / "post-quantum.key")
                    terminal.run("open share", PLACE=share_index, AGENT_KEY=keys / "encryption.key")
                terminal.run("open key")
                assert key_id in terminal.run("check key")
                sys.stdout.write(f"{key_id}\n")


def _decrypt_agent_keys(openssl: str, agent: Path, directory: Path) -> None:
    """Write unencrypted copies of an agent's keys into a new directory, so that no command prompts for a passphrase."""
    directory.mkdir()
    for key in agent.glob("*.key"):
        copy = directory / key.name
        command = [openssl, "pkey", "-in", key, "-passin", f"file:{agent / 'passphrase'}", "-out", copy]
        subprocess.run(list(map(str, command)), check=True)


def _parse_newest_revisions(listed: str, owner: str) -> dict[str, tuple[int, dict[str, str]]]:
    """Parse the listing of archived keys that the manual recovery instructions print, for the keys of one owner.

    Returns:
        By key ID, the newest revision number of the key's archive record, and the index of each agent's secret share
        in the first recovery group.
    """
    newest: dict[str, tuple[int, dict[str, str]]] = {}
    for entry in listed.split("\n\n"):
        row = dict(re.findall(r"^ *(\w+) = (.*)$", entry, re.MULTILINE))
        if (row["owner"], row["GROUP"]) == (owner, "0"):
            share_indexes = {name: index for index, name in re.findall(r"([0-9]+) (\w+)", row["agents"])}
            newest.setdefault(row["KEY_ID"], (int(row["REVISION"]), share_indexes))
    return newest


if __name__ == "__main__":
    main(*sys.argv[1:])
