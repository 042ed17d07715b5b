# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format a host's proposals for adopting its existing keys as the YAML of ``keyops_keys``.

All input comes from a host, which may be malicious. Only the members that are listed here are written. Each string is
one quoted scalar on one line, tagged ``!unsafe`` unless its characters cannot form a template. Each comment is one line
of printable characters. No passphrase from a host is written, only the constant that is Java's public default.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ....module_utils._base.errors import FormatError
from ..._items.declarations import Declaration
from ..._lifecycle.provisioning import unnamed_servers

#: The allowed members of an item's ``request`` and of the item itself, with their types, in the order of output.
_CSR_TYPES = {
    "path": str,
    "subject": str,
    "subject_alt_name": list,
    "extended_key_usage": list,
    "certificate_authority": bool,
}
_ITEM_TYPES: dict[str, Any] = {
    "key": str,
    "usage": str,
    "format": str,
    "algorithm": str,
    "mode": str,
    "owner": str,
    "group": str,
    "certificate": str,
    "leaf": str,
    "chain": str,
    "fullchain": str,
    "certificates": list,
    "rotation_dir": str,
    "issuer": bool,
    "request": _CSR_TYPES,
}
#: By the protection of a key, the lines about its passphrase.
_PASSPHRASE_LINES = {
    None: [],
    "java_default": ["passphrase: changeit  # Java's public default"],
    "passphrase": ['# passphrase: "{{ a_variable_from_ansible_vault }}"'],
}
_RELOAD_HINT = "# reload: [SERVICE]  # or restart, verify or verify: false; without any, each renewal fails the run"
_OTHER_CA = (
    "keyops_issuer is not known to have issued its certificate, so you renew that yourself; to have a CA do it, name "
    "that CA in issuer"
)
#: Text that cannot contain a Jinja template.
_TEMPLATE_FREE = re.compile(r"[\w ./=,@:*+-]*", re.ASCII)
_MALFORMED = "found: the host's proposals are malformed; check the host, and pass the result of private_key_info"


@dataclass(frozen=True)
class Proposal:
    """A proposed item of ``keyops_keys`` for one existing key.

    Attributes:
        key: The key's path.
        lines: The item's lines of YAML, without the list's indentation.
        notes: Comments for the operator.
        obstacles: The reasons why the key cannot be adopted. If there are any, the item is commented out.
        caveats: What a rotation cannot keep, although a service may rely on it.
        lacks_service: Whether it is a TLS server's key, whose item must name its service.
    """

    key: str
    lines: tuple[str, ...]
    notes: tuple[str, ...]
    obstacles: tuple[str, ...]
    caveats: tuple[str, ...] = ()
    lacks_service: bool = False


def read_proposal(row: Any, may_renew: Callable[[str], bool] = lambda _chain: True) -> Proposal:
    """Validate the ``keyops_keys`` item that a host suggests for a discovered key, and convert it to lines of YAML.

    ``row`` is one entry of the host's return value ``proposals``. ``may_renew`` returns whether ``keyops_issuer`` may
    replace a certificate, which it gets with its chain as PEM.

    Raises:
        FormatError: The row is malformed.
    """
    if not isinstance(row, Mapping):
        raise FormatError(_MALFORMED)
    item = row.get("item")
    if not isinstance(item, Mapping) or "key" not in item:
        raise FormatError(_MALFORMED)
    protection = row.get("protection")
    if protection not in tuple(_PASSPHRASE_LINES):  # A tuple, because the host's value may not be hashable.
        raise FormatError(_MALFORMED)

    notes = read_sentences(row.get("notes"))
    chain = row.get("chain", "")
    if not isinstance(chain, str):
        raise FormatError(_MALFORMED)
    if chain and not may_renew(chain):
        item = {**item, "issuer": False}
        notes += (_OTHER_CA,)

    lines = list(_format_members(item, _ITEM_TYPES))
    lines += _PASSPHRASE_LINES[protection]
    lacks_service = unnamed_servers.is_unnamed(Declaration(item), has_listeners=False)
    if lacks_service:
        lines.append(_RELOAD_HINT)

    obstacles = read_sentences(row.get("obstacles"))
    caveats = read_sentences(row.get("warnings", ()))
    return Proposal(_escape(item["key"]), tuple(lines), notes, obstacles, caveats, lacks_service)


def read_sentences(value: object) -> tuple[str, ...]:
    """Return the messages that a managed host sent, with line breaks and other unprintable characters escaped.

    Raise FormatError unless ``value`` is a list or tuple of strings.
    """
    if not isinstance(value, (list, tuple)) or not all(isinstance(text, str) for text in value):
        raise FormatError(_MALFORMED)
    return tuple(_escape(text) for text in value)


def format_keys(proposals: Sequence[Proposal], not_looked_at: Sequence[str]) -> str:
    """Return a YAML document that defines the inventory variable ``keyops_keys`` for keys discovered on a host.

    It lists the keys that can be managed. Comments then list the keys that cannot, and the paths that were not
    searched, which come from the messages in ``not_looked_at``.
    """
    adopted = [proposal for proposal in proposals if not proposal.obstacles]
    not_adopted = [proposal for proposal in proposals if proposal.obstacles]
    blocks = [_format_item(proposal) for proposal in adopted + not_adopted]

    # Sentences that do not begin with a path give counts, which differ from run to run.
    skipped = [f"# Not searched: {text}\n" for text in not_looked_at if text.startswith("/")]
    if skipped:
        blocks.append("".join(skipped))

    empty_list = "" if adopted else " []"
    return f"---\nkeyops_keys:{empty_list}\n" + "\n".join(blocks)


def _format_item(proposal: Proposal) -> str:
    """Format a discovered key as a YAML list item below its comments. A key that cannot be managed is commented out."""
    comments = [f"NOT ADOPTED: {text}" for text in proposal.obstacles]
    comments += [f"WARNING: {text}" for text in proposal.caveats]
    comments += proposal.notes

    item_lines = [f"- {proposal.lines[0]}"]
    for line in proposal.lines[1:]:
        item_lines.append(f"  {line}")

    prefix = "# " if proposal.obstacles else ""
    output = []
    for text in comments:
        output.append(f"  # {text}\n")
    for line in item_lines:
        output.append(f"  {prefix}{line}\n")
    return "".join(output)


def _format_members(members: object, types: Mapping[str, Any]) -> Iterator[str]:
    """Yield a dictionary as lines of YAML; raise FormatError unless its members have the names and types given."""
    if not isinstance(members, Mapping) or not members.keys() <= types.keys():
        raise FormatError(_MALFORMED)

    for name, expected_type in types.items():
        if name not in members:
            continue
        if isinstance(expected_type, dict):
            yield f"{name}:"
            for line in _format_members(members[name], expected_type):
                yield f"  {line}"
        else:
            yield f"{name}: {_format_value(members[name], expected_type)}"


def _format_value(value: object, expected_type: type) -> str:
    """Format a Boolean, string or list of strings as one line of YAML that Ansible will not treat as a template."""
    if not isinstance(value, expected_type):
        raise FormatError(_MALFORMED)
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        elements = ", ".join(_format_value(element, str) for element in value)
        return f"[{elements}]"

    text = str(value)
    escaped = _escape(text.replace("\\", "\\\\").replace('"', '\\"'))
    if _TEMPLATE_FREE.fullmatch(text):
        return f'"{escaped}"'
    return f'!unsafe "{escaped}"'


def _escape(text: str) -> str:
    """Replace unprintable characters with YAML escapes, and lone surrogates, which YAML forbids, with ``?``."""
    text = text.encode("utf-8", "replace").decode("utf-8")
    characters = []
    for character in text:
        if character.isprintable():
            characters.append(character)
        else:
            characters.append(f"\\U{ord(character):08x}")
    return "".join(characters)
