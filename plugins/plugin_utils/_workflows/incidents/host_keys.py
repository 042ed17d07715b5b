# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the host that an incident names, and interpret the search for its keys."""

from __future__ import annotations

import base64
from collections.abc import Collection, Iterable

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy, offer
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import standing
from ..._state.ledger.entries import key_notes
from ..._state.ledger.entries.key_notes import KnownCertificate
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest


def require_known_host(host: str, inventory: Collection[str], is_in_vault: bool, option: str) -> None:
    """Raise OptionError if neither the inventory nor the vault has the host, whose name is then probably mistyped."""
    if host not in inventory and not is_in_vault:
        cause = f"{option}: neither the inventory nor the vault has {host!r}{suggest(host, inventory)}"
        raise OptionError(cause, offer("Correct the name", "correct"))


def describe_if_no_keys_known(vault: Vault, host: str, key_ids: Collection[str]) -> list[str]:
    """Return a report's line if the vault knows no key of the host, because it may then be the wrong vault."""
    if key_ids:
        return []
    return [
        f"The vault ({vault.address}) knows no key of {escape_controls(host)}, so none is banned or revoked. If the "
        "host had keys, correct keyops_vault, and run this again."
    ]


def list_if_no_keys_known(
    vault: Vault, host: str, key_ids: Collection[str], declared: Collection[object] | None
) -> list[Obligation]:
    """Return an obligation if the vault knows no key of a host that declares some, and that is not searched."""
    if key_ids or not declared:
        return []
    cause = f"{escape_controls(host)} declares keys, but the vault ({vault.address}) knows none of them"
    remedy = offer("Correct keyops_vault. If the host has never had these keys, remove its items.", "correct")
    return [Obligation(Kind.CHECK_VAULT, host, cause=cause, remedy=remedy)]


def list_in_service(vault: Vault, hosts: Iterable[str]) -> list[str]:
    """Return the given hosts that are neither compromised nor retired, sorted."""
    states = standing.read_hosts(vault, hosts)
    return sorted(host for host, state in states.items() if not state.is_out_of_service)


def list_certificates(found: HostSurvey, key_ids: Collection[str]) -> list[KnownCertificate]:
    """Return the certificates of these keys that the search of a host has found."""
    texts = []
    for certificate in found.certificates:
        if certificate.kind == "certificate" and certificate.key_id in key_ids and certificate.der:
            texts.append(base64.b64encode(certificate.der).decode("ascii"))
    return key_notes.decode_certificates(found.name, texts, key_ids)


def needs_pin(path: str) -> bool:
    """Return whether a PIN unlocks the key at this location."""
    return KeyLocation.parse(path).capabilities.unlocked_by == "pin"


def explain_limit() -> Remedy:
    """Return the remedy for a search that a limit has ended."""
    text = (
        "Raise that limit in keyops_audit_search (max_files, max_seconds or max_results), or add directories without "
        "keys to keyops_audit_exclude. Then run this again"
    )
    return offer(text, "correct")


def explain_access(path: str) -> Remedy:
    """Return how to let the search reach a key's location, or how to do without the key."""
    if not needs_pin(path):
        return offer("Run as a user who may enter its directory, for example with --become", "correct")
    correct = offer("Attach its token, or correct its URI or PIN in keyops_keys", "correct")
    remove = offer("If the token no longer exists, remove the key's item", "correct")
    return correct + ". " + remove
