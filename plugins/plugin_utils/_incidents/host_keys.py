# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which keys are a host's: by the vault, and by what a search of the host has found."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import places, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing.key_notes import KnownCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

_PAGE = 1000


def list_proven(vault: Vault, survey: Survey, host: str) -> set[str]:
    """The keys that this host has proven to have: by archiving them, registering them, or signing a request."""
    archived = {
        key_id for key_id, found in survey.keys.items() if any(item.host == host for item in found.key.revisions)
    }
    registered = signing_register.hosts_of(vault, _list_names(vault, "signing/"))
    own = archived | {key_id for key_id, owner in registered.items() if owner == host}
    for path, content in paging.read_each(vault, map(paths.request, _list_names(vault, "requests/")), _PAGE):
        with contextlib.suppress(FormatError, RecoveryError):  # the status reports what is not a request
            request = request_statement.verify(content, path.partition("/")[2])
            own.update([key_id_of_certificate(request.requester_certificate)] if request.host == host else [])
    return own


def _list_names(vault: Vault, prefix: str) -> list[str]:
    return [path.removeprefix(prefix) for path in paging.walk_paths(vault, prefix) if path.count("/") == 1]


def require_known(host: str, inventory: Collection[str], is_in_vault: bool, option: str) -> None:
    """Raise OptionError for a name that is probably mistyped."""
    if host not in inventory and not is_in_vault:
        raise OptionError(f"{option}: neither the inventory nor the vault has {host!r}{suggest(host, inventory)}")


def warn_of_unknown(vault: Vault, host: str, key_ids: Collection[str]) -> list[str]:
    """Return a warning if the vault knows no key of the host, because it may then be the wrong vault."""
    if key_ids:
        return []
    return [
        f"The vault ({vault.place}) knows no key of {show(host)}, so none is banned or revoked. If the host had keys, "
        "correct keyops_vault, and run this again."
    ]


def release_places(vault: Vault, host: str) -> None:
    """Note that no archived key belongs on the host any more, so that none counts as lost."""
    expected = places.find_expected(vault, host)
    places.note(vault, host, dict.fromkeys(expected, ""), expected)


def list_in_service(vault: Vault, hosts: Iterable[str]) -> list[str]:
    """Those that are neither compromised nor retired."""
    return sorted(host for host, state in host_states.read_all(vault, hosts).items() if not state.is_out)


class SearchRow(TypedDict, total=False):
    """The members of a row of private_key_info that are read later. Their values are not validated."""

    container: object
    usage: object
    evidence: object


@dataclass(frozen=True)
class FoundKey:
    """A key file on a host. ``is_declared`` if keyops_keys has it; ``row`` is that of private_key_info."""

    path: str
    key_id: str | None
    is_declared: bool
    row: SearchRow = field(repr=False, compare=False)

    @property
    def evidence(self) -> Mapping[str, object]:
        """Return the row's evidence; empty if it has none."""
        evidence = self.row.get("evidence")
        return evidence if isinstance(evidence, Mapping) else {}

    @property
    def reason_to_keep(self) -> str | None:
        """Return why the key may have encrypted data, as the host has evaluated it; None if it has only signed."""
        reason = self.evidence.get("may_have_encrypted", "the search did not examine its usage")
        return None if reason is None else str(reason)


@dataclass(frozen=True)
class Search:
    """What a host has said. With a ``problem`` there may be more; ``failure`` is that of replacing its keys."""

    keys: tuple[FoundKey, ...] = ()
    certificates: tuple[str, ...] = ()
    omissions: tuple[str, ...] = ()
    problem: str | None = None
    failure: str = ""

    def list_certificates(self, host: str, key_ids: Collection[str]) -> list[KnownCertificate]:
        """Those of these keys."""
        return key_notes.decode_certificates(host, list(self.certificates), key_ids)


def read_search(found: object) -> Search:
    """A result of private_key_info, or a part of one. It never raises: one host must not stop the others."""
    if not isinstance(found, Mapping) or not found:
        return Search(problem="it was not searched")
    if not isinstance(found.get("searched"), Mapping):
        return Search(problem=show(" ".join(str(found.get("msg") or "it did not answer").split()))[:300])
    try:
        keys = tuple(
            FoundKey(str(row["key"]), row["key_id"] and check_digest(row["key_id"]), not row["found"], row)
            for row in found["results"]
            if row["exists"]
        )
        certificates = tuple(row["content"] for row in found["certificates"])
        omissions = tuple(map(str, found["not_looked_at"]))
    except (KeyError, TypeError, FormatError):
        return Search(problem="its answer is malformed")
    problem = None if found["searched"].get("complete") else "its search reached a limit; raise keyops_audit_search"
    return Search(keys, certificates, omissions, problem, " ".join(str(found.get("failure") or "").split())[:500])
