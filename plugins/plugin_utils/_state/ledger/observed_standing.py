# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the state of the keys that runs last saw on hosts, without contacting a host.

The sightings are the hosts' claims. They may cause a report, a warning or a contact with a host, and nothing else.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..vault.contract import Vault
from . import certificate_standing, replaced_keys, standing
from .entries import observed_keys
from .entries.observed_keys import ObservedKey, ObservedKeys

#: The host is retired or compromised, the key is unmanaged, or the owner of a key without services has left. Nothing is
#: to be renewed.
WITHDRAWN = "withdrawn"


def find_key(vault: Vault, host: str, location: str) -> ObservedKey:
    """Return what a run last saw at a host's location, however that was spelled; nothing but defaults if none did."""
    keys = observed_keys.read_all(vault, [host])[host]
    observed_keys.respell(keys, [location])
    return keys.get(location, ObservedKey())


def find_state(vault: Vault, host: str, location: str) -> str | None:
    """Return what ``NotedStates.find_state`` does for one key."""
    observed = find_key(vault, host, location)
    return NotedStates(vault, {host: {location: observed}}).find_state(host, observed)


def list_locations(vault: Vault, host: str) -> list[str]:
    """Return the locations of the keys that runs last saw on a host."""
    return list(observed_keys.read_all(vault, [host])[host])


def was_restored(vault: Vault, host: str, digest: str) -> bool:
    """Return whether a rollback has put the certificate with this digest back on a host."""
    keys = observed_keys.read_all(vault, [host])[host]
    return any(observed.restored == digest for observed in keys.values())


class NotedStates:
    """What the vault notes about the recorded keys and their hosts, apart from dates."""

    def __init__(self, vault: Vault, keys_by_host: Mapping[str, ObservedKeys]) -> None:
        """Look up these keys, their certificates and their hosts."""
        certificates = []
        host_keys = []
        for host, keys in keys_by_host.items():
            own = [observed.certificate for observed in keys.values() if observed.certificate]
            certificates += own
            host_keys += [(host, certificate.key_id) for certificate in own]

        key_ids = {certificate.key_id for certificate in certificates}
        self.out_of_service = standing.find_out_of_service(vault, keys_by_host)
        self._departed = standing.find_departed_keys(vault, key_ids)
        self._banned = standing.find_banned(vault, key_ids)
        self._revoked = certificate_standing.find_revoked(vault, certificates)
        self._replaced = replaced_keys.read(vault, host_keys)

    def find_state(self, host: str, observed: ObservedKey) -> str | None:
        """Return the state of a certificate whose dates do not matter; None if they do."""
        certificate = observed.certificate
        if host in self.out_of_service:
            return WITHDRAWN
        if certificate is None:
            return None
        if certificate.key_id in self._departed and not (observed.has_services or observed.is_reassigned):
            return WITHDRAWN
        if certificate.key_id in self._banned:
            return "banned"
        if observed.is_unmanaged:
            return WITHDRAWN
        if certificate in self._revoked:
            return "revoked"
        if self._replaced.includes(host, certificate.key_id):
            return "replaced"
        return None
