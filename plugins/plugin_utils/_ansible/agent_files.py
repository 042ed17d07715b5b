# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the files of recovery agents. An inventory names the same files for each host, so each is parsed once."""

from __future__ import annotations

import copy
import functools
from dataclasses import dataclass
from pathlib import Path

import yaml

_REQUIRED_MEMBERS = frozenset(("name", "encryption_certificate", "signing_certificate"))
#: PyYAML has the faster loader only if it was built with libyaml.
_Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@dataclass(frozen=True)
class AgentFile:
    """A parsed file, which may have been joined from the files of several agents.

    Attributes:
        agent: The unchecked content. Of several agents, it is the last.
        ignored_names: The names of the other agents.
    """

    agent: object
    ignored_names: tuple[str, ...] = ()


def read(path: Path) -> AgentFile:
    """Return the content of a YAML file. The file is read on every call, so no change to it is missed."""
    return copy.deepcopy(parse(path.read_bytes()))


@functools.lru_cache(maxsize=1024)
def parse(content: bytes) -> AgentFile:
    """Return a parsed YAML document, which all callers share."""
    loader = _Loader(content)
    document = loader.get_single_node()
    if not isinstance(document, yaml.MappingNode):
        return AgentFile(None)

    agent = loader.construct_document(document)
    parts = _split_at_repeated_members(document)
    names = [str(part["name"].value) for part in parts if "name" in part]
    ignored_names = tuple(name for name in dict.fromkeys(names) if name != names[-1])
    if ignored_names and _REQUIRED_MEMBERS.issubset(parts[-1]):
        # YAML would give the last agent the optional certificates of an earlier one, who alone has their private keys.
        agent = {member: value for member, value in agent.items() if member in parts[-1]}
    return AgentFile(agent, ignored_names)


def _split_at_repeated_members(document: yaml.MappingNode) -> list[dict[str, yaml.Node]]:
    """Return the members of each file from which a document was joined. YAML itself keeps only the last of a name."""
    parts: list[dict[str, yaml.Node]] = [{}]
    for member, value in document.value:
        if member.value in parts[-1]:
            parts.append({})
        parts[-1][member.value] = value
    return parts
