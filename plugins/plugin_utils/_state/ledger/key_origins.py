# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tell a key's original host from its clones. The original is the first host that registered or archived the key.

The answers rest on unverified claims. They can fail a run and withhold a certificate for new names, or permit a
rotation that keeps the old key.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from dataclasses import replace

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import times, x509_loading
from ....module_utils._base.locations import spellings
from ....module_utils._custody.sealing.agent_certificate import get_validity_time
from ..vault.contract import Vault
from . import certified_names, records, signing_register, standing
from .entries import key_notes, observed_keys
from .holders import Sharers


def find_originals(vault: Vault, signing_ids: Collection[str], decryption_ids: Collection[str]) -> dict[str, str]:
    """Return the original host by key ID. It reads one object for each key, which provisioning has usually cached."""
    originals = signing_register.read_claimed_hosts(vault, signing_ids) if signing_ids else {}
    if decryption_ids:
        first_revisions = records.read_first_revisions(vault, decryption_ids).values()
        originals.update({record.key_id: record.host for record in records.list_valid(first_revisions)})
    return originals


def find_names_in_use(
    vault: Vault, host: str, key_id: str, location: str, declared: Collection[str] | None
) -> frozenset[str] | None:
    """Return the names for which an original host uses its key, if any; None if it no longer uses the key.

    Args:
        location: Where a key without a certificate is expected.
        declared: The locations of the host's keys in the inventory, if they are known.
    """

    def is_declared(candidate: str) -> bool:
        return declared is None or bool(spellings.choose(candidate, declared))

    state = standing.read_host(vault, host)
    if state.is_retired or key_notes.read_own_replacements(vault, host, [key_id]):
        return None
    recorded = observed_keys.read_all(vault, [host])[host]
    for recorded_location, observed in recorded.items():
        certificate = observed.certificate
        if certificate and certificate.key_id == key_id and is_declared(recorded_location):
            known = key_notes.read_certificate(vault, key_id, host, certificate.digest)
            return certified_names.read(known.der) if known else frozenset()

    if state.is_rebuilt or location in observed_keys.list_last_certified(recorded) or not is_declared(location):
        return None
    return frozenset()


def omit_unrelated(vault: Vault, key_id: str, host: str, sharers: Sharers, is_named: bool) -> Sharers:
    """Return the sharers of a decryption key that keep a host from replacing it.

    A sharer with different names does not count if it is a clone that has its own key by now, or if this host is a
    clone, and the operator has named the key.
    """
    if not (sharers.replaced or (is_named and sharers.using)):
        return sharers
    original = find_originals(vault, (), [key_id]).get(key_id)
    names_by_host = _read_latest_names(vault, key_id)
    own_names = names_by_host.get(host, frozenset())
    unrelated = {other for other, names in names_by_host.items() if certified_names.are_different(own_names, names)}
    if host == original or not is_named:
        unrelated = {other for other in unrelated.intersection(sharers.replaced) if other != original}
    return replace(
        sharers,
        using=tuple(other for other in sharers.using if other not in unrelated),
        replaced=tuple(other for other in sharers.replaced if other not in unrelated),
    )


def _read_latest_names(vault: Vault, key_id: str) -> dict[str, frozenset[str]]:
    """Return, by host, the names in its latest certificate for a key."""
    certificates = key_notes.read_certificates(vault, [key_id])
    host_counts = Counter(known.der for known in certificates)
    # A clone has had its original's certificate too, and a CA may give both the same start.
    certificates.sort(key=lambda known: (_read_start(known.der), -host_counts[known.der]))
    return {known.host: certified_names.read(known.der) for known in certificates}


def _read_start(der: bytes) -> str:
    """Return when a certificate becomes valid; empty if it is malformed."""
    try:
        with x509_loading.translate_errors():
            return times.format_time(get_validity_time(x509_loading.load_certificate(der), "not_valid_before"))
    except FormatError:
        return ""
