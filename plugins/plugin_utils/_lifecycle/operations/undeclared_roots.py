# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notice that a root's item has moved without its key, to another host or another location.

A new key would start another CA of the same name, and members would trust it instead of the root of their certificates.
So a missing root key is lost if the vault knows an unbanned root of its subject that no host declares any longer. Roots
that are declared may share a name.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field

from ....module_utils._base.errors import KeyLost, OptionError, record_missing_library
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import offer
from ....module_utils._pki.usage import subjects
from ....module_utils._protocol.applied_keys import ItemsByModule
from ..._certificates.issuer_kinds import registry
from ..._custody.archive import lost_keys
from ..._state.ledger import known_roots, standing
from ..._state.ledger.known_roots import KnownRoot
from ..._state.vault.contract import Vault

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: Returns whether a host may have an item for the key at a location.
MayDeclare = Callable[[str, str], bool]


@dataclass(frozen=True)
class DeclaredRoots:
    """The roots among a task's keys. ``subjects`` has the option ``subject`` of each, by location."""

    subjects: Mapping[str, object]
    may_declare: MayDeclare = field(repr=False)

    @classmethod
    def select(cls, items: ItemsByModule, may_declare: MayDeclare) -> DeclaredRoots:
        """Return the CAs that are to exist, and that sign their own certificates."""
        present = [item for item in items["private_key"] if item["state"] == "present"]
        cas = {item["key"] for item in present if item["certificate_authority"]}
        self_signed = {
            item["key"] for item in items["key_certificate"] if registry.signs_with_subject_key(item["issuer"])
        }
        roots = cas.intersection(self_signed)
        return cls({item["key"]: item["subject"] for item in items["csr"] if item["key"] in roots}, may_declare)


def find(vault: Vault, declared: DeclaredRoots, missing: Collection[str]) -> dict[str, KnownRoot]:
    """Return, by location of a missing key, the known root CA whose item has moved there without its key."""
    if not missing:
        return {}
    known = known_roots.list_current(vault)
    found: dict[str, KnownRoot] = {}
    for location in missing:
        for root in known:
            if _has_subject(root, declared.subjects[location]) and not _is_declared(vault, root, declared.may_declare):
                found.setdefault(location, root)
    return found


def explain(location: str, root: KnownRoot) -> KeyLost:
    """Return the error for a root's key that is not at the location of its item."""
    former = root.places[-1]
    is_movable = KeyLocation.parse(former.location).file and KeyLocation.parse(location).file
    if is_movable:
        text = "Copy its key file, its certificate and its records (ca-records) to the new place, and run this again"
        bring = offer(text, "restore_file", path=location)
    else:
        bring = offer("Make that key, its certificate and its records (ca-records) available here", "correct")
    start_anew = lost_keys.offer_replacement(location, root.key_id)
    cause = escape_controls(
        f"A root CA's key is lost, and no replacement was generated in its place: {location}. The vault knows a root "
        f"of this name (key {root.key_id[:16]}...) at {former.location} on {former.host}, where it is no longer "
        "declared. The other keys were processed"
    )
    consequence = ": members that trust only the new root reject all certificates under the former one."
    return KeyLost(cause, bring + ". If that key is gone for good, " + start_anew + consequence)


def _has_subject(root: KnownRoot, option: object) -> bool:
    """Return whether an item with this ``subject`` would give the root's key a name that it has had."""
    try:
        wanted = _normalize(subjects.read_for_ca(option, root.key_id))
    except OptionError:  # item_mistakes.py reports it, and lets no key be generated
        return False
    return any(_normalize(subject) == wanted for subject in root.subjects)


def _normalize(name: x509.Name) -> list[tuple[str, str]]:
    """Return a name's attributes without the case and spaces that verifiers ignore (RFC 5280 section 7.1)."""
    return [(attribute.oid.dotted_string, " ".join(str(attribute.value).casefold().split())) for attribute in name]


def _is_declared(vault: Vault, root: KnownRoot, may_declare: MayDeclare) -> bool:
    """Return whether a host in service declares a key at one of a root CA's known locations."""
    ended = standing.find_out_of_service(vault, {place.host for place in root.places})
    return any(place.host not in ended and may_declare(place.host, place.location) for place in root.places)
