# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the variables in group_vars and host_vars next to a playbook that imports one of this collection.

Ansible looks for those directories next to the imported playbook, so our plays never get these variables.
Files are parsed only as far as their names: no value is constructed, decrypted or evaluated.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from .ansible_internals import list_vars_files
from .variable_names import PREFIX

_IMPORTS = ("import_playbook", "ansible.builtin.import_playbook", "ansible.legacy.import_playbook")
_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@dataclass(frozen=True)
class VarsFile:
    """A file of variables, and the hosts that it is meant for.

    Attributes:
        names: Its variables with this collection's prefix, or None if it is encrypted or unreadable.
    """

    path: Path
    hosts: list[str]
    names: list[str] | None


def list_directories(playbooks: Iterable[str], inventories: Iterable[str]) -> list[Path]:
    """Return the existing group_vars and host_vars of these playbooks and their imports, except an inventory's."""
    pending = [Path(playbook).absolute() for playbook in playbooks]
    seen = set()
    while pending:
        written = pending.pop()
        path = written.parent.resolve() / written.name
        if path not in seen and os.path.isfile(path):
            seen.add(path)
            pending += [path.parent / imported for imported in _list_imports(path)]

    sources = [Path(source) for source in inventories if os.path.exists(source)]
    already_read = {(source if source.is_dir() else source.parent).resolve() for source in sources}
    parents = sorted({path.parent for path in seen} - already_read)
    return [parent / name for parent in parents for name in ("group_vars", "host_vars") if os.path.isdir(parent / name)]


def read(
    directories: Iterable[Path], groups: Mapping[str, Sequence[str]], hosts: Collection[str], loader: Any
) -> Iterator[VarsFile]:
    """Yield the files in these directories that are meant for any of the hosts."""
    wanted = set(hosts)
    of_groups = {group: [host for host in members if host in wanted] for group, members in groups.items()}
    of_groups["all"] = list(hosts)  # also the implicit localhost
    of_hosts = {host: [host] for host in hosts if not os.path.isabs(host)}  # a chroot's name is its path
    for directory in directories:
        for name, members in (of_groups if directory.name == "group_vars" else of_hosts).items():
            if not members:
                continue
            try:
                paths = list_vars_files(directory, name, loader)
            except OSError:
                yield VarsFile(directory / name, members, None)
                continue
            yield from (VarsFile(path, members, _list_names(path)) for path in paths)


def _list_imports(playbook: Path) -> list[str]:
    plays = _parse(playbook)
    if not isinstance(plays, yaml.SequenceNode):
        return []
    return [str(value.value) for play in plays.value for name, value in _list_members(play) if name in _IMPORTS]


def _list_names(path: Path) -> list[str] | None:
    document = _parse(path)
    if document is None:
        return None
    return [name for name, _value in _list_members(document) if name.startswith(PREFIX)]


def _list_members(node: yaml.Node) -> list[tuple[str, yaml.Node]]:
    if not isinstance(node, yaml.MappingNode):
        return []
    return [(str(name.value), value) for name, value in node.value]


def _parse(path: Path) -> yaml.Node | None:
    """Return a file's syntax tree, or None if it is encrypted or unreadable."""
    try:
        content = path.read_bytes()
        if content.startswith(b"$ANSIBLE_VAULT"):
            return None
        document: yaml.Node = yaml.compose(content, _LOADER) or yaml.MappingNode("", [])
        if isinstance(document, yaml.MappingNode):
            yaml.constructor.SafeConstructor().flatten_mapping(document)  # resolves the merge key <<
    except OSError, yaml.YAMLError:  # the parser's message may quote a secret
        return None
    return document
