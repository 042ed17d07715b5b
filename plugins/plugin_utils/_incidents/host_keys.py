# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine a host's keys from the vault, and from a search of the host's files."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmUnavailable,
    FormatError,
    OptionError,
    RecoveryError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.disk_keys import Volume
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import IN_CONFIGURATION
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    location_notes,
    signing_register,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._disks import volume_reports
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing.key_notes import KnownCertificate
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

    proven |= signing_register.find_proven_by(vault, _list_names(vault, paths.SIGNING), host)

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
    hosts = signing_register.find_hosts_with_proof(vault, _list_names(vault, paths.SIGNING))
    for assessed in survey.keys.values():
        hosts.update(record.host for record in assessed.key.revisions)
    return hosts


def list_locations(vault: Vault, survey: Survey, host: str, key_id: str) -> list[str]:
    """Return the locations from which a host has archived a key, or else the one in the register of signing keys."""
    if key_id in survey.keys:
        return [record.place for record in survey.keys[key_id].key.revisions if record.host == host]
    return [signing_register.find_location(vault, key_id)]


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


class SearchRow(TypedDict, total=False):
    """The members of a row of private_key_info that are read later. Their values are not validated."""

    algorithm: object
    container: object
    part: object
    embedded: object
    encrypted: object
    usage: object
    evidence: object
    error: object


@dataclass(frozen=True)
class FoundKey:
    """A key in a file or on a token of a host.

    Attributes:
        is_declared: Whether the key is in keyops_keys.
        row: The key's row in the result of private_key_info.
    """

    path: str
    key_id: str | None
    is_declared: bool
    row: SearchRow = field(repr=False, compare=False)

    @property
    def may_share_file(self) -> bool:
        """Whether deleting the key's file could delete other keys, or a program's configuration."""
        if self.row.get("part") is not None or self.row.get("embedded") or age_locations.is_identity(self.path):
            return True
        return self.row.get("container") in IN_CONFIGURATION

    @property
    def read_problem(self) -> str | None:
        """The key's location and why the host cannot identify it; None if it has an ID."""
        if self.key_id:
            return None
        error = self.row.get("error")
        return _format_error(self.path, error if isinstance(error, Mapping) else {"message": "unreadable"})

    @property
    def support_problem(self) -> str | None:
        """Why the host cannot identify this post-quantum key, such as a missing seed; None for any other key."""
        error = self.row.get("error")
        if self.key_id or not self.row.get("algorithm") or not isinstance(error, Mapping):
            return None
        return _format_error(self.path, error)

    @property
    def library_problem(self) -> str | None:
        """Why the host's library cannot read this post-quantum key, with the remedy; None for any other key."""
        error = self.row.get("error")
        if not isinstance(error, Mapping) or error.get("class") != AlgorithmUnavailable.__name__:
            return None
        return _format_error(self.path, error)

    @property
    def evidence(self) -> Mapping[str, object]:
        """The signs of the key's usage that the host reported, such as its certificates; empty if there are none."""
        evidence = self.row.get("evidence")
        return evidence if isinstance(evidence, Mapping) else {}

    @property
    def reason_to_keep(self) -> str | None:
        """Why the host assumes that data may be encrypted to this key; None if the key was used only for signing."""
        reason = self.evidence.get("may_have_encrypted", "the search did not examine its usage")
        return None if reason is None else str(reason)


@dataclass(frozen=True)
class SearchResult:
    """A host's report of its keys and certificates.

    Attributes:
        certificates: The DER certificates in base64.
        omissions: A message for each path that was not searched.
        problem: Why the search is incomplete, or None.
        failure: The error from replacing the host's keys, or an empty string.
        headers: The LUKS headers that were asked for.
    """

    keys: tuple[FoundKey, ...] = ()
    certificates: tuple[str, ...] = ()
    omissions: tuple[str, ...] = ()
    problem: str | None = None
    failure: str = ""
    headers: tuple[Volume, ...] = ()

    def is_unreadable(self, location: str) -> bool:
        """Return whether the host cannot identify the key at this path or URI."""
        return any(key.path == location and not key.key_id for key in self.keys)

    def list_certificates(self, host: str, key_ids: Collection[str]) -> list[KnownCertificate]:
        """Return the certificates of these keys that the search of the host found."""
        return key_notes.decode_certificates(host, list(self.certificates), key_ids)


def explain_token_access() -> str:
    """Return how to make a key on a token readable for the search, or how to do without it."""
    correct = offer("Attach its token, or correct its URI or PIN in keyops_keys", "correct")
    remove = offer("If the token no longer exists, remove the key's item", "correct")
    return f"{correct}. {remove}"


def parse_search_result(result: object) -> SearchResult:
    """Parse the keys and certificates that the module private_key_info returned from searching a host.

    ``result`` may be only a part of the module's result. If it is invalid, the returned object's ``problem`` says why.
    Nothing is raised, because one host must not stop the others.
    """
    if not isinstance(result, Mapping) or not result:
        return SearchResult(problem="it was not searched")
    if not isinstance(result.get("searched"), Mapping):
        message = _collapse_whitespace(result.get("msg") or "it did not answer")
        return SearchResult(problem=escape_controls(message)[:300])

    try:
        # A key on a token that is absent, or that lists nothing without a PIN, has an error and may exist.
        keys = tuple(_parse_key_row(row) for row in result["results"] if row["exists"] or row.get("error"))
        certificates = tuple(row["content"] for row in result["certificates"])
        omissions = tuple(map(str, result["not_looked_at"]))
        volumes = volume_reports.parse(result.get("volumes"))
    except (KeyError, TypeError, ValueError, FormatError):
        return SearchResult(problem="its answer is malformed")

    problem = None
    if not result["searched"].get("complete"):
        problem = "its search reached a limit; raise keyops_audit_search"
    failure = _collapse_whitespace(result.get("failure") or "")
    headers = tuple(volumes.headers.values()) if volumes else ()
    return SearchResult(keys, certificates, omissions, problem, failure[:500], headers)


def _parse_key_row(row: Any) -> FoundKey:
    """Convert one unvalidated entry of the ``results`` of the module private_key_info, which describes a key.

    Raise KeyError, TypeError or FormatError if it is malformed.
    """
    path = str(row["key"])
    key_id = row["key_id"]
    if key_id:
        key_id = check_digest(key_id)
    return FoundKey(path, key_id, is_declared=not row["found"], row=row)


def _format_error(path: str, error: Mapping[str, object]) -> str:
    """Return a host's error about a key file as one line of limited length."""
    message = _collapse_whitespace(error.get("message"))
    return escape_controls(f"{path}: {message[:1000]}")


def _collapse_whitespace(message: object) -> str:
    return " ".join(str(message).split())
