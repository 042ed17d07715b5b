# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine a host's keys and their certificates, from the vault and from the host's survey."""

from __future__ import annotations

import base64
import contextlib
from collections.abc import Collection, Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    OptionError,
    RecoveryError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._host_survey.survey import HostSurvey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    host_states,
    key_notes,
    location_notes,
    signing_register,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries.key_notes import KnownCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

_PAGE_SIZE = 1000


def list_proven(vault: Vault, survey: Survey, host: str) -> set[str]:
    """Return the IDs of the keys whose possession a host has proven. ``survey`` describes all archived keys.

    A host proves possession by archiving a key, registering it as a signing key, or signing a recovery request with it.
    """
    proven = set()
    for key_id, assessed in survey.keys.items():
        if any(record.host == host for record in assessed.key.revisions):
            proven.add(key_id)

    proven |= signing_register.find_proven_by(vault, list_signing_keys(vault), host)

    request_paths = map(paths.recovery_request, _list_names(vault, paths.REQUESTS))
    for path, content in paging.read_each(vault, request_paths, _PAGE_SIZE):
        with contextlib.suppress(FormatError, RecoveryError):  # the status report lists invalid recovery requests
            request_id = path.partition("/")[2]
            recovery_request = request_statement.verify(content, request_id)
            if recovery_request.host == host:
                proven.add(key_id_of_certificate(recovery_request.requester_certificate))
    return proven


def list_key_hosts(vault: Vault, survey: Survey) -> set[str]:
    """Return the hosts that have archived a key or registered a signing key. ``survey`` describes all archived keys."""
    hosts = signing_register.find_hosts_with_proof(vault, list_signing_keys(vault))
    for assessed in survey.keys.values():
        hosts.update(record.host for record in assessed.key.revisions)
    return hosts


def list_locations(vault: Vault, survey: Survey, host: str, key_id: str) -> list[str]:
    """Return the locations from which a host has archived a key, or else the one in the register of signing keys."""
    if key_id in survey.keys:
        return [record.place for record in survey.keys[key_id].key.revisions if record.host == host]
    return [signing_register.find_location(vault, key_id)]


def list_signing_keys(vault: Vault) -> list[str]:
    """Return the IDs of all entries in the register of signing keys."""
    return _list_names(vault, paths.SIGNING)


def _list_names(vault: Vault, prefix: str) -> list[str]:
    """Return the names of the vault objects directly under a top-level path prefix, such as ``signing/``."""
    return [path.removeprefix(prefix) for path in paging.walk_paths(vault, prefix) if path.count("/") == 1]


def require_known_host(host: str, inventory: Collection[str], is_in_vault: bool, option: str) -> None:
    """Raise OptionError if neither the inventory nor the vault has the host, whose name is then probably mistyped."""
    if host not in inventory and not is_in_vault:
        problem = offer(f"neither the inventory nor the vault has {host!r}", "correct")
        raise OptionError(f"{option}: {problem}{suggest(host, inventory)}")


def warn_if_no_keys_known(vault: Vault, host: str, key_ids: Collection[str]) -> list[str]:
    """Return a warning if the vault knows no key of the host, because it may then be the wrong vault."""
    if key_ids:
        return []
    return [
        f"The vault ({vault.address}) knows no key of {escape_controls(host)}, so none is banned or revoked. If the "
        "host had keys, correct keyops_vault, and run this again."
    ]


def clear_expected_keys(vault: Vault, host: str) -> None:
    """Empty the vault's lists of the keys that a host should have, so that none is later reported as lost or in use."""
    token_users.release_all(vault, host)
    expected = location_notes.find_expected(vault, host)
    location_notes.record_changes(vault, host, dict.fromkeys(expected, ""), expected)


def list_in_service(vault: Vault, hosts: Iterable[str]) -> list[str]:
    """Return the given hosts that are neither compromised nor retired, sorted."""
    states = host_states.read_all(vault, hosts)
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


def explain_access(path: str) -> str:
    """Return how to let the search reach a key's location, or how to do without the key."""
    if not needs_pin(path):
        return offer("Run as a user who may enter its directory, for example with --become", "correct")
    correct = offer("Attach its token, or correct its URI or PIN in keyops_keys", "correct")
    remove = offer("If the token no longer exists, remove the key's item", "correct")
    return f"{correct}. {remove}"
