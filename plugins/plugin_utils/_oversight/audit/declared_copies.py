# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the keys on shared HSMs, and the decryption keys that hosts copy on purpose. They are not a finding.

One copy that does not qualify makes all copies of its key a finding, and so does any sign that the key signs.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import combinations

from ....module_utils._base.locations.location import KeyLocation, can_be_shared
from ....module_utils._pki.usage import usages
from ....module_utils._protocol import private_key_info as protocol
from ..._ansible import hsm_keys
from ..._state.ledger import certified_names
from ..host_survey.survey import ObservedKey
from . import declared_usage
from .fleet_facts import ObservedVault

#: By host and identity of a token, the name of the shared HSM that it is.
SharedTokens = Mapping[tuple[str, str], str]


def find_shared_tokens(keys: Iterable[ObservedKey]) -> SharedTokens:
    """Return the tokens on which a host has an item with ``shared_hsm``."""
    tokens = {}
    for key in keys:
        shared_key = hsm_keys.read_item(key.declared.options)
        if shared_key:
            tokens[key.host, KeyLocation.parse(key.path).store_identity] = shared_key.hsm
    return tokens


def merge_views(copies: Sequence[ObservedKey], tokens: SharedTokens) -> list[ObservedKey]:
    """Return the copies of a key, with only one host's view of each object on a shared HSM."""
    if not tokens:
        return list(copies)

    merged = []
    hosts_by_object: dict[tuple[str, str, str], str] = {}
    for copy in sorted(copies, key=lambda copy: not copy.is_named):
        location = KeyLocation.parse(copy.path)
        # A search reports a token's label, even if its item selects it by its serial number.
        store = KeyLocation.parse(copy.belongs_to or copy.path).store_identity
        hsm = tokens.get((copy.host, store))
        name = location.kind.get_name(copy.path)
        if hsm is None or hosts_by_object.setdefault((hsm, store, name), copy.host) == copy.host:
            merged.append(copy)
    return merged


def are_deliberate(
    copies: Sequence[ObservedKey], vault: ObservedVault | None, signing_key_ids: Collection[str]
) -> bool:
    """Return whether a key only decrypts, and each of its hosts has one copy, which its ``keyops_keys`` declares."""
    key_id = copies[0].key_id
    if key_id in signing_key_ids or (vault and key_id in vault.registered):
        return False
    if len({copy.host for copy in copies}) < len(copies):
        return False
    return all(_is_declared(copy) and _only_decrypts(copy, vault) for copy in copies)


def have_different_names(copies: Sequence[ObservedKey]) -> bool:
    """Return whether two copies that are in use have installed certificates without a common name."""
    name_sets = set()
    for copy in copies:
        if copy.kept_as or copy.installed is None:
            continue
        for certificate in copy.certificates:
            if certificate.is_stored_at(copy.installed.path):
                name_sets.add(certified_names.read(certificate.der))
    return any(certified_names.are_different(first, second) for first, second in combinations(name_sets, 2))


def _is_declared(copy: ObservedKey) -> bool:
    """Return whether an item asks for this key, or has it as its successor or predecessor."""
    # Every host of a shared token sees a predecessor, but only the one that has replaced it has a record.
    if can_be_shared(copy.path) and KeyLocation.parse(copy.path).is_predecessor(str(copy.key_id)):
        return not copy.declared.is_absent
    return bool(copy.declared) and not copy.declared.is_absent and copy.kept_as != protocol.EXPORT


def _only_decrypts(copy: ObservedKey, vault: ObservedVault | None) -> bool:
    usage = declared_usage.determine_usage(copy, vault)
    if usage.name not in usages.NONSIGNING or usage.derived & usages.SIGNING:
        return False
    certificates = copy.certificates + copy.remote_certificates
    return not any(declared_usage.list_signing_uses(certificate) for certificate in certificates)
