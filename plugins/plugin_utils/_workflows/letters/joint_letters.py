# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Enclose an agent's letters about several recovery requests in one file (docs/formats.md, "Letters").

- A joint letter is only a wrapper. Each single letter keeps its own file, its own reply and its own approvals.
- Its file contains shares, so it is deleted or rewritten when one of its requests ends.
- It is not in the outbox, where a script may send or answer every file.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._base.fs import safe_files
from ....module_utils._pki.statements.letter_statement import Letter
from . import armour
from .armour import Message

#: The groups are the joint letter's own file name, and the number of parts.
_FILE_NAME = re.compile(r"(.*-[0-9a-f]{12})\.[0-9a-f]{8}\.letter(?:\.\d+of(\d+))?\.txt")


def enclose(joint: Letter, singles: Sequence[Message]) -> Message:
    """Return the message of a joint letter."""
    objects = {}
    for number, single in enumerate(singles, start=1):
        objects[f"{number}/header"] = single.header
        objects.update({f"{number}/{path}": content for path, content in single.objects.items()})
    return Message(joint.dump(), objects)


def extract(message: Message) -> list[Message]:
    """Return the unverified messages in that of a joint letter."""
    objects_by_number: dict[str, dict[str, bytes]] = {}
    for name, content in message.objects.items():
        number, _slash, path = name.partition("/")
        objects_by_number.setdefault(number, {})[path] = content
    return [Message(objects.pop("header", b""), objects) for objects in objects_by_number.values()]


@dataclass(frozen=True)
class JointFiles:
    """The directory with the files of joint letters."""

    directory: Path

    def write(self, joint: Letter, single_files: Sequence[Sequence[str]]) -> list[str]:
        """Write a joint letter from the files of its single letters, unless it exists, and return its paths."""
        names = sorted(Path(files[0]).name for files in single_files)
        edition = canonical.hash_bytes(" ".join(names).encode())[:8]
        stem = f"{self.directory}/{joint.build_file_name()}.{edition}.letter"
        existing = {path: match for path, match in self._match_files().items() if path.startswith(stem)}
        if {int(match[2] or 1) for match in existing.values()} == {len(existing)}:
            return list(existing)

        greeting = (
            f"For {joint.to.name}. Save this text in a file, and run: keyops-agent answer FILE\n"
            "On Windows, you can drop the file on keyops-agent.exe instead."
        )
        safe_files.create_private_directory(str(self.directory))
        return armour.write(armour.LETTER, enclose(joint, list(map(_read_single, single_files))), stem, greeting)

    def list_files(self, joints: Collection[Letter]) -> list[str]:
        """Return the paths of these letters' files."""
        names = {joint.build_file_name() for joint in joints}
        return [path for path, match in self._match_files().items() if match[1] in names]

    def keep_only(self, kept_paths: Collection[str]) -> None:
        """Delete the files of all other joint letters."""
        for path in self._match_files().keys() - set(kept_paths):
            safe_files.remove(path)

    def _match_files(self) -> dict[str, re.Match[str]]:
        matches = {str(path): _FILE_NAME.fullmatch(path.name) for path in sorted(self.directory.glob("*.txt"))}
        return {path: match for path, match in matches.items() if match}


def _read_single(files: Sequence[str]) -> Message:
    try:
        return armour.join_parts([part for path in files for part in armour.read_parts(armour.LETTER, path)])
    except FormatError as error:
        raise FormatError(f"{', '.join(files)}: it is damaged. Delete it, and run this again") from error
