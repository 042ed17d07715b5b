# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the valid certificates of signing keys that have vanished and were generated anew, as after a reinstall.

A rotation destroys its former key, so that key's certificates are harmless. A vanished key may still be on an old disk.

Which key has vanished is its host's claim, and the advice is to ban it. So a key counts only if the signing register,
whose entries need the key's own proof, has it for that host.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.remedies import Remedy
from ..vault.contract import Vault
from . import certificate_standing, commands, exported_certificates, signing_register, standing, unexpired_certificates
from .certificate_chains import Leaf
from .entries.observed_keys import ObservedKeys

_MAX_NAMED = 3
#: It has no step for a program: only a person knows what has become of the keys, and a ban is permanent.
REMEDY = Remedy("Unless the keys are destroyed or in use elsewhere, ban them and revoke the certificates")


class FormerCertificate(NamedTuple):
    """A valid certificate of a key that has vanished from a host."""

    host: str
    certificate: unexpired_certificates.Certificate


def find_certificates(vault: Vault, keys_by_host: Mapping[str, ObservedKeys]) -> list[FormerCertificate]:
    """Return the certificates that a CA could revoke. Without a vanished key, the vault is not read."""
    vanished: set[tuple[str, str]] = set()
    in_use = set()
    for host, keys in keys_by_host.items():
        for observed in keys.values():
            vanished.update((key_id, host) for key_id in observed.vanished_keys)
            in_use.add(observed.certificate.key_id if observed.certificate else observed.seen_key)
    key_ids = {key_id for key_id, _host in vanished} - in_use
    unexpired = unexpired_certificates.read(vault, {}, key_ids) if key_ids else []
    issued = {Leaf(found.der): found for found in unexpired if not found.description["self_signed"]}
    revoked = certificate_standing.find_revoked(vault, issued)
    valid = [found for leaf, found in issued.items() if leaf not in revoked]
    if not valid:
        return []

    key_ids = {found.key_id for found in valid}
    key_ids -= standing.find_banned(vault, key_ids)  # the incident has its own steps
    key_ids -= {export.key_id for export in exported_certificates.read_all(vault)}  # its owner has it
    hosts = dict(vanished.intersection(signing_register.read_claimed_hosts(vault, key_ids).items()))
    return [FormerCertificate(hosts[found.key_id], found) for found in valid if found.key_id in hosts]


def describe(former: Sequence[FormerCertificate]) -> str:
    """Return the sentence that names the certificates of one host."""
    descriptions = [found.certificate.description for found in former]
    names = [f"{found['subject']} (serial {found['serial']}, until {found['not_after']})" for found in descriptions]
    return escape_controls(f"certificates of vanished keys are still valid: {join_first(names, _MAX_NAMED, '; ')}")


def format_revocation(former: Sequence[FormerCertificate], inventory: Iterable[str]) -> str:
    """Return the command that bans the keys, and revokes the certificates."""
    keys = commands.format_variable("keyops_compromised_keys", sorted({found.certificate.key_id for found in former}))
    return commands.format_command(inventory, "compromise", keys, "keyops_reason=vanished")
