# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the CAs on tokens and other hosts whose CRLs only an errand can renew."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from ...module_utils._base import option_specs
from .._items.declarations import Declaration
from . import issuers
from .issuer_kinds import registry


class Renewal(TypedDict):
    """One CA of a host. It contains no secret."""

    #: A digest of the CA's public settings.
    ca: str
    #: The index of a key of this host that the CA certifies.
    key_index: int
    #: The validity period of that key's certificates.
    days: object
    #: Whether any of the host's issuers with this CA has a ``crl_url``.
    publishes_crl: bool


def list_issuers(keys: Iterable[Declaration], default: object) -> dict[int, Mapping[str, Any]]:
    """Return the issuers of those keys that have one, by index. Raise OptionError for an invalid one."""
    by_index = {index: issuers.get_issuer(key, default) for index, key in enumerate(keys)}
    return {index: issuer for index, issuer in by_index.items() if issuer is not None}


def select(issuers_by_index: Mapping[int, Mapping[str, Any]]) -> list[Renewal]:
    """Return each distinct CA among these issuers whose CRL only a task can renew."""
    renewals: dict[str, Renewal] = {}
    for index, option in issuers_by_index.items():
        issuer = registry.load(option)
        if not issuer.needs_crl_task():
            continue
        ca = issuer.compute_crl_id()
        days = issuer.settings.get("days") or option_specs.SIGNING_CA["days"]["default"]
        renewal = renewals.setdefault(ca, Renewal(ca=ca, key_index=index, days=days, publishes_crl=False))
        if _count_days(days) > _count_days(renewal["days"]):
            renewal.update({"key_index": index, "days": days})
        if issuer.settings.get("crl_url"):
            renewal["publishes_crl"] = True
    return list(renewals.values())


def _count_days(days: object) -> int:
    """Return an unvalidated option ``days`` as a number, or 0 if it is invalid, which the module then reports."""
    return int(str(days)) if str(days).isdecimal() else 0
