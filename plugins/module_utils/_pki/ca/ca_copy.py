# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report what the controller must know while a CA is absent. No private key is read."""

from __future__ import annotations

import os

from ..._base.formats import times
from ..._protocol.issuer_types import CaOptions
from ..._protocol.revoked_certificates import FormerCrl, ReportedCopy
from . import crl_dates, former_keys
from .authority import CertificateAuthority
from .ca_records import Records


def build(params: CaOptions, ca: CertificateAuthority) -> ReportedCopy:
    """Return a CA's dates and, if it is offline, its certificates and CRLs."""
    is_offline = params.get("offline", False)
    dates = crl_dates.describe(ca, Records(params["records"], params["certificate"], ca.key_id))
    copy = ReportedCopy(
        id=dates["id"],
        not_after=dates["not_after"],
        next_update=dates["next_update"],
        crl_due="",
        certificate="",
        crls=[],
        former=[],
    )
    if dates["next_update"]:
        due_time = crl_dates.compute_due_time(times.parse(dates["next_update"]), params["crl_days"], is_offline)
        copy["crl_due"] = times.format_time(due_time)
    if is_offline:
        copy["certificate"] = ca.encode_chain()
        crls = former_keys.read_crls(params, ca)
        copy["crls"] = [{"certificate": found.certificate, "crl": found.crl} for found in crls]
        copy["former"] = _list_former_crls(params, ca)
    return copy


def _list_former_crls(params: CaOptions, ca: CertificateAuthority) -> list[FormerCrl]:
    """Return the dates of the CRLs that an offline CA's former keys still have to renew."""
    crls = []
    for former in former_keys.find(params, ca):
        dates = crl_dates.describe(former.ca, former.records)
        end = dates["next_update"]
        if former.has_expired or not end:
            continue
        if not os.path.exists(former.key) and not former_keys.may_be_needed(former):
            continue
        due = times.format_time(crl_dates.compute_due_time(times.parse(end), params["crl_days"], is_offline=True))
        crls.append(FormerCrl(id=dates["id"], key_id=former.ca.key_id, next_update=end, crl_due=due))
    return crls
