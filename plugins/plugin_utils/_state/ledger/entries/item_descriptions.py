# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record in the vault how each key of a host is kept, for the playbooks that cannot see its item.

A description is an unsigned note (docs/formats.md, "Descriptions of items"). It may stop a run, choose its advice, or
end the reports of a key without an item. It never supplies a name, an issuer, a path to write, an owner, a passphrase,
a limit or a variable. A damaged one counts as none, and all text is escaped when it is read. key_managers.py finds the
description of a key.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from .....module_utils._base import messages
from .....module_utils._base.errors import FormatError, VaultError, VaultReadOnly
from .....module_utils._base.formats import canonical, paths
from .....module_utils._base.formats.names import MAX_LOCATION_LENGTH, escape_controls
from .....module_utils._base.locations.location import KeyLocation
from .....module_utils._base.messages import Message
from .....module_utils._pki.keys.key_patterns import KeyPattern
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault
from . import notes

#: The most characters of any text, and the most members of any list.
MAX_TEXT_LENGTH = MAX_LOCATION_LENGTH
MAX_MEMBERS = 50

_FIELDS = {
    "key": str,
    "match": str,
    "format": str,
    "is_encrypted": bool,
    "files": dict,
    "trust_files": dict,
    "services": list,
    "is_in_inventory": bool,
    "playbook": str,
    "is_unmanaged": bool,
}


@dataclass(frozen=True)
class Description:
    """An item without its secrets.

    Attributes:
        key: The key's location without a URI's query or an age identity's suffix; with ``match``, the directory.
        match: The item's pattern, or empty.
        format: The item's ``format``, or empty.
        is_encrypted: Whether the key's file has a passphrase.
        files: By option, the paths of ``certificate``, ``request``, ``leaf``, ``chain``, ``fullchain``,
            ``certificates_path`` and ``rotation_dir``, where the item has them. A path may be that of the key.
        trust_files: The same for ``ca_file`` and ``crl_file``.
        services: The names in ``reload`` and ``restart``.
        is_in_inventory: Whether the item was in the inventory. Otherwise only a play had it.
        playbook: That play's playbook, relative to the project, or empty. Only key_managers.py may print it.
        is_unmanaged: Whether the last item had ``state: unmanaged``.
    """

    key: str
    match: str = ""
    format: str = ""
    is_encrypted: bool = False
    files: Mapping[str, str] = field(default_factory=dict, hash=False)
    trust_files: Mapping[str, str] = field(default_factory=dict, hash=False)
    services: tuple[str, ...] = ()
    is_in_inventory: bool = False
    playbook: str = ""
    is_unmanaged: bool = False

    @property
    def pattern(self) -> KeyPattern | None:
        """The files that an item with ``match`` selects."""
        return KeyPattern(self.key, self.match) if self.match else None

    @property
    def coverage(self) -> str | KeyPattern:
        """The pattern if there is one, and otherwise the key's location."""
        return self.pattern or self.key

    @property
    def name(self) -> str:
        """The name of its entry in the host's table."""
        return build_name(self.coverage)


#: By name.
Descriptions = dict[str, Description]


def build_name(coverage: str | KeyPattern) -> str:
    """Return the name under which an item's location or pattern is described. A URI's query may have a PIN."""
    if isinstance(coverage, KeyPattern):
        return coverage.encode()
    location = KeyLocation.parse(KeyLocation.parse(coverage).declared_key)
    return location.normal_form if location.file else location.normal_form.partition("?")[0]


def read(vault: Vault, host: str) -> list[Description]:
    """Return the descriptions of a host's items."""
    return read_all(vault, [host])[host]


def read_all(vault: Vault, hosts: Iterable[str]) -> dict[str, list[Description]]:
    """Return the descriptions of each host's items."""
    hosts_by_digest = {notes.hash_host(host): host for host in hosts}
    tables = journal.read(vault, paths.item_descriptions, hosts_by_digest)
    return {hosts_by_digest[digest]: list(_parse_table(table).values()) for digest, table in tables.items()}


def update(vault: Vault, host: str, change: Callable[[Descriptions], None]) -> None:
    """Have ``change`` edit a host's descriptions, and store the difference."""

    def revise(table: journal.Table) -> journal.Entries:
        descriptions = _parse_table(table)
        change(descriptions)
        return {name: _dump(entry) for name, entry in descriptions.items()}

    digest = notes.hash_host(host)
    vault.prefetch([paths.item_descriptions(digest, 1)])  # most hosts have one note, which then costs one request
    journal.update(vault, paths.item_descriptions, digest, revise)


def update_or_report(vault: Vault | None, host: str, change: Callable[[Descriptions], None]) -> None:
    """Do as ``update`` does, if there is a vault. A failure is reported, and stops no other work."""
    if vault is None or isinstance(vault, EmptyVault):
        return
    try:
        update(vault, host, change)
    except VaultReadOnly as error:
        _report_failure(host, error)
    except vault.tolerated_refusal:  # the restorer may not write these notes; the next run of the archiver does
        return
    except VaultError as error:
        _report_failure(host, error)


def _report_failure(host: str, error: VaultError) -> None:
    cause = f"the vault's description of the items of {host} may be out of date: {error.cause}"
    messages.report(Message("vault-not-updated", cause, error.remedy))


def record_removed(vault: Vault | None, host: str, removed: Iterable[str]) -> None:
    """Drop the descriptions of keys that were removed on purpose. A file stays when one of its age identities goes."""
    names = {build_name(key) for key in removed if KeyLocation.parse(key).declared_key == key}

    def change(descriptions: Descriptions) -> None:
        for name in names:
            descriptions.pop(name, None)

    if names:
        update_or_report(vault, host, change)


def record(vault: Vault, host: str, descriptions: Iterable[Description]) -> None:
    """Store these descriptions, and keep those of the host's other items."""
    by_name = {description.name: description for description in descriptions}
    update(vault, host, lambda stored: stored.update(by_name))


def _dump(description: Description) -> dict[str, Any]:
    members = {**asdict(description), "services": list(description.services)}
    if not description.is_unmanaged:
        del members["is_unmanaged"]
    return members


def _parse_table(table: journal.Table) -> Descriptions:
    descriptions = {}
    for _name, members in sorted(table.entries.items()):
        try:
            description = _parse(members)
        except FormatError:
            continue  # the next run that manages the key describes it again
        descriptions[description.name] = description
    return descriptions


def _parse(stored: Mapping[str, Any]) -> Description:
    members = {"is_unmanaged": False, **stored}
    canonical.check_fields(members, _FIELDS, "a description")
    if not members["key"]:
        raise FormatError("a description has no key")
    if any(len(members[name]) > MAX_MEMBERS for name in ("files", "trust_files", "services")):
        raise FormatError("a description has too many files or services")
    return Description(
        key=_parse_text(members["key"]),
        match=_parse_text(members["match"]),
        format=_parse_text(members["format"]),
        is_encrypted=members["is_encrypted"],
        files=_parse_paths(members["files"]),
        trust_files=_parse_paths(members["trust_files"]),
        services=tuple(_parse_text(service) for service in members["services"]),
        is_in_inventory=members["is_in_inventory"],
        playbook=_parse_text(members["playbook"]),
        is_unmanaged=members["is_unmanaged"],
    )


def _parse_paths(stored: Mapping[str, object]) -> dict[str, str]:
    return {_parse_text(option): _parse_text(path) for option, path in stored.items()}


def _parse_text(value: object) -> str:
    if not isinstance(value, str) or len(value) > MAX_TEXT_LENGTH:
        raise FormatError("a description has a value that is not a short text")
    return escape_controls(value)
