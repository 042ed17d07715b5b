# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's proposals as the YAML of ``keyops_keys``.

Everything here comes from a host, which may lie. Only the members that are listed here are written. Each value is one
quoted scalar on one line, tagged ``!unsafe`` unless it consists of characters that no template has. Each comment is one
line of printable characters. No passphrase of a host is written, only the constant that is Java's public default.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError

_REQUEST = {"path": str, "subject": str, "subject_alt_name": list, "extended_key_usage": list}
#: Members in the order in which they are written, with their types.
_ITEM: dict[str, Any] = {
    **dict.fromkeys(("key", "usage", "algorithm", "mode", "owner", "group"), str),
    **dict.fromkeys(("certificate", "leaf", "chain", "fullchain", "rotation_dir"), str),
    "issuer": bool,
    "request": {**_REQUEST, "certificate_authority": bool},
}
_PASSPHRASES = {
    None: [],
    "java_default": ["passphrase: changeit  # Java's public default"],
    "passphrase": ['# passphrase: "{{ a_variable_from_ansible_vault }}"'],
}
_SERVICES = "# reload: [SERVICE]  # or restart; without either, a service keeps using the old certificate"
_HARMLESS = re.compile(r"[\w ./=,@:*+-]*", re.ASCII)
_MALFORMED = "found: the host's proposals are malformed; check the host, and pass the result of private_key_info"


@dataclass(frozen=True)
class Proposal:
    """One key: its path, the lines of its item, and comments. With obstacles, the item is commented out."""

    key: str
    lines: tuple[str, ...]
    notes: tuple[str, ...]
    obstacles: tuple[str, ...]


def read_proposal(row: Any) -> Proposal:
    """One row of ``proposals``.

    Raises:
        FormatError: it has another form.
    """
    if not isinstance(row, Mapping) or not isinstance(row.get("item"), Mapping) or "key" not in row["item"]:
        raise FormatError(_MALFORMED)
    if row.get("protection") not in tuple(_PASSPHRASES):
        raise FormatError(_MALFORMED)
    item = row["item"]
    lines = [*_write_members(item, _ITEM), *_PASSPHRASES[row.get("protection")]]
    if "serverAuth" in item.get("request", {}).get("extended_key_usage", ()):
        lines.append(_SERVICES)
    notes = read_sentences(row.get("notes"))
    obstacles = read_sentences(row.get("obstacles"))
    return Proposal(_escape(item["key"]), tuple(lines), notes, obstacles)


def read_sentences(value: Any) -> tuple[str, ...]:
    """A host's sentences, each as one printable line; raises FormatError for anything but a list of texts."""
    if not isinstance(value, (list, tuple)) or not all(isinstance(text, str) for text in value):
        raise FormatError(_MALFORMED)
    return tuple(map(_escape, value))


def write_keys(proposals: Sequence[Proposal], not_looked_at: Sequence[str]) -> str:
    """The YAML document: the adopted keys, then those that are commented out, then the paths that were not read."""
    adopted = [proposal for proposal in proposals if not proposal.obstacles]
    blocks = [_write_item(proposal) for proposal in sorted(proposals, key=lambda proposal: bool(proposal.obstacles))]
    # Sentences without a path are counts, which differ from run to run.
    if paths := [text for text in not_looked_at if text.startswith("/")]:
        blocks.append("".join(f"# Not searched: {text}\n" for text in paths))
    return f"---\nkeyops_keys:{'' if adopted else ' []'}\n" + "\n".join(blocks)


def _write_item(proposal: Proposal) -> str:
    item = [f"- {proposal.lines[0]}", *(f"  {line}" for line in proposal.lines[1:])]
    comments = [*(f"NOT ADOPTED: {text}" for text in proposal.obstacles), *proposal.notes]
    prefix = "# " if proposal.obstacles else ""
    return "".join([*(f"  # {text}\n" for text in comments), *(f"  {prefix}{line}\n" for line in item)])


def _write_members(members: Any, types: Mapping[str, Any]) -> Iterator[str]:
    if not isinstance(members, Mapping) or not members.keys() <= types.keys():
        raise FormatError(_MALFORMED)
    for name in (name for name in types if name in members):
        if isinstance(types[name], dict):
            yield f"{name}:"
            yield from (f"  {line}" for line in _write_members(members[name], types[name]))
        else:
            yield f"{name}: {_write_value(members[name], types[name])}"


def _write_value(value: Any, kind: type) -> str:
    if not isinstance(value, kind):
        raise FormatError(_MALFORMED)
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        return f"[{', '.join(_write_value(each, str) for each in value)}]"
    text = str(value)
    quoted = _escape(text.replace("\\", "\\\\").replace('"', '\\"'))
    return f'"{quoted}"' if _HARMLESS.fullmatch(text) else f'!unsafe "{quoted}"'


def _escape(text: str) -> str:
    """With YAML's escapes for what is not printable. Lone surrogates, which YAML cannot hold, become question marks."""
    text = text.encode("utf-8", "replace").decode("utf-8")
    return "".join(character if character.isprintable() else f"\\U{ord(character):08x}" for character in text)
