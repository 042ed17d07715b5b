# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which issuer each entry of a station's ``keyops_people_keys`` has, and since when it has its settings.

The status reads this. A run acts on it only if the operator selects keys with ``keyops_rotate_before``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field

from .....module_utils._base.formats import canonical, paths
from ...vault import journal
from ...vault.contract import Vault

_JOURNAL = canonical.hash_bytes(b"entry issuers")


@dataclass(frozen=True)
class EntryIssuer:
    """The issuer of an entry's new certificates. A member is empty if it is unknown.

    Attributes:
        ca_id: The authority key identifier of its certificates.
        terms: Its settings that shape a certificate.
        edited: By the name of such a setting, when a run has first seen its present value after another one.
    """

    issuer_id: str = ""
    ca_id: str = ""
    terms: Mapping[str, str] = field(default_factory=dict, compare=False)
    edited: Mapping[str, str] = field(default_factory=dict, compare=False)


def read(vault: Vault) -> dict[str, dict[str, EntryIssuer]]:
    """Return the issuers by station and entry."""
    issuers: dict[str, dict[str, EntryIssuer]] = {}
    for name, members in journal.read(vault, paths.observed_ca, [_JOURNAL])[_JOURNAL].entries.items():
        station, _colon, entry = name.rpartition(":")
        issuer = EntryIssuer(
            str(members.get("issuer_id", "")),
            str(members.get("ca_id", "")),
            _read_texts(members.get("terms")),
            _read_texts(members.get("edited")),
        )
        issuers.setdefault(station, {})[entry] = issuer
    return issuers


def record(vault: Vault, station: str, issuers: Mapping[str, EntryIssuer]) -> None:
    """Store a station's issuers, given by entry, if they have changed."""
    entries = {f"{station}:{entry}": asdict(issuer) for entry, issuer in issuers.items()}
    journal.update(vault, paths.observed_ca, _JOURNAL, lambda table: {**table.entries, **entries})


def _read_texts(stored: object) -> dict[str, str]:
    return {str(name): str(value) for name, value in stored.items()} if isinstance(stored, dict) else {}
