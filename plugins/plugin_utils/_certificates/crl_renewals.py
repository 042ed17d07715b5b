# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan the tasks that renew the CRLs of CAs on tokens and other hosts, so that one host of a play asks each CA."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.authority_issuer import (
    AuthorityIssuer,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration

#: The fact in which the role certify keeps each host's renewals.
_FACT = "__keyops_crl_renewals"
#: The settings that select a CRL. Issuers that differ only in others share one.
_CRL_SETTINGS = ("host", "key", "certificate", "records", "crl_days", "offline")


class Renewal(TypedDict):
    """One CA of a host. It contains no secret, so it may be a fact and the item of a loop."""

    #: A digest of the CA's public settings.
    ca: str
    #: The index of a key of this host that the CA certifies.
    key_index: int
    #: The validity period of that key's certificates.
    days: object
    #: The host that asks the CA, or None if it is not chosen yet.
    leader: str | None


def list_renewals(keys: Iterable[Declaration], default: object) -> list[Renewal]:
    """Return each distinct CA of these keys whose CRL only a task can renew. Raise OptionError for an invalid one."""
    renewals: dict[str, Renewal] = {}
    for index, key in enumerate(keys):
        issuer = issuers.get_issuer(key, default)
        if issuer is None or not registry.load(issuer).needs_crl_task():
            continue
        settings = issuer["authority"]
        crl_settings = {name: settings[name] for name in _CRL_SETTINGS if name in settings}
        ca = AuthorityIssuer(crl_settings).compute_batch_id("")
        days = settings.get("days") or _options.SIGNING_CA["days"]["default"]
        if ca not in renewals or _count_days(days) > _count_days(renewals[ca]["days"]):
            renewals[ca] = Renewal(ca=ca, key_index=index, days=days, leader=None)
    return list(renewals.values())


def _count_days(days: object) -> int:
    """Return an unvalidated option ``days`` as a number, or 0 if it is invalid, which the module then reports."""
    return int(str(days)) if str(days).isdecimal() else 0


def choose_leader(ca: str, hosts: Sequence[str], hostvars: Mapping[str, Any]) -> str | None:
    """Return the host that has already undertaken to ask a CA, or else the first one that has listed the CA.

    The former keeps a later ``serial`` batch, or a slower host under the strategy ``free``, from asking again.
    """
    return run_notes.find_host(f"CRL {ca}", hosts, lambda candidates: _search_leader(ca, candidates, hostvars))


def _search_leader(ca: str, hosts: Sequence[str], hostvars: Mapping[str, Any]) -> str | None:
    first_user = None
    for host in hosts:
        leaders = [renewal["leader"] for renewal in hostvars[host].get(_FACT, ()) if renewal["ca"] == ca]
        if host in leaders:
            return host
        if leaders and first_user is None:
            first_user = host
    return first_user
