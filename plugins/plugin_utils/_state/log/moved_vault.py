# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect that a vault was migrated. Such a vault accepts no new keys, but can still be read.

Its last event names the destination (plugin_utils/_tasks/vault_migration.py). The new vault has the same last event, so
the vault's address decides which of the two it is. Approvals and recoveries still write events to an old vault, and the
detail of each begins with the number of the migration event. The last event alone therefore reveals a migration, even
with concurrent writers.

Every duty can write that event. It closes the vault whether or not it is signed, because the migration may have run
without the signing key. But in a signed log, only a verified event may direct the operator to another address.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from ....module_utils._base.formats import paths
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.event_statement import Event
from ..vault.contract import Vault

#: The action of the migration event.
ACTION = "migrate"

_MIGRATION_DETAIL = re.compile(r"to (?P<destination>.+): \d+ objects, compared; from (?P<source>.+)")
_MIGRATION_REFERENCE = re.compile(r"after event (\d{1,12}): ")


@dataclass(frozen=True)
class Migration:
    """The migration of a vault: the number of the event that records it, and the address of the new vault.

    ``destination`` is None if the log is signed and the event does not verify.
    """

    number: int
    destination: str | None

    def explain(self) -> str:
        """Return why the vault is closed, and the remedy."""
        if self.destination is not None:
            return (
                f"the vault was migrated to {self.destination} (event {self.number} of its log), and accepts no new "
                "keys. Specify that vault in keyops_vault, or in the option vault"
            )
        return (
            f"the vault accepts no new keys, because event {self.number} of its log reports a migration. That event "
            "is not signed with a known key, so its address is not shown. Ask the vault's administrator for the new "
            "address, and specify it in keyops_vault. If there was no migration, replace the vault's credentials, "
            "and copy it to an empty vault with the playbook migrate"
        )


def format_migration_detail(destination: str, source: str, objects: int) -> str:
    """Return the description for the audit log event about moving a vault's content to another vault.

    ``destination`` and ``source`` are the vaults' addresses, and ``objects`` is the number of objects copied.
    """
    return f"to {destination}: {objects} objects, compared; from {source}"


def format_detail_after_migration(migration: Migration, text: str) -> str:
    """Prefix the detail text of an event in a migrated vault with the number of the migration event."""
    return f"after event {migration.number}: {text}"


def detect_migration(vault: Vault, last_event: bytes | None) -> Migration | None:
    """Return where the vault was migrated to according to its last event, or None if it was not migrated."""
    content = last_event
    event = _parse_event(content)
    if event is None:
        return None

    reference = _MIGRATION_REFERENCE.match(event.detail)
    if reference:
        path = paths.event(int(reference[1]))
        content = vault.read([path]).get(path)
        event = _parse_event(content)
    if content is None or event is None or event.action != ACTION:
        return None

    match = _MIGRATION_DETAIL.fullmatch(event.detail)
    if not match or not _is_old_vault(vault.address, match["destination"], match["source"]):
        return None
    destination = match["destination"] if vault.evidence.is_authentic(content) else None
    return Migration(event.number, destination)


def _is_old_vault(address: str, destination: str, source: str) -> bool:
    """Return whether the vault at this address is the old vault of a migration from ``source`` to ``destination``.

    A server can have several names, so an address that equals neither counts as the new vault if it has the
    destination's storage type (SQLite or OpenBao). Storing a key in the old vault is less harmful than refusing all
    keys in the new one.
    """
    if not address or address == destination:
        return False
    if address == source:
        return True

    backend = address.split()[0]
    destination_backend = destination.split()[0]
    return backend != destination_backend


def _parse_event(content: bytes | None) -> Event | None:
    """Parse an event without verifying it. Return None if it is missing or malformed."""
    return next(event_statement.parse_all([content]), None)
