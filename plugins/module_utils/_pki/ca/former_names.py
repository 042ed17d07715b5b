# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the subjects that a CA's key had before its current one.

Verifiers look for a CRL by the issuer's name in a certificate, so the key signs one under each name that is needed.
All list the same revocations. The chain of a former name comes from the key's records, where the CA keeps that of each
name under which it signs, or from ca_history.py, if the name was replaced before that.
"""

from __future__ import annotations

import os

from ..._base import messages
from ..._base.errors import KeyopsError
from ..._base.formats import times
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._protocol.issuer_types import CaOptions
from . import ca_history
from .authority import CertificateAuthority, get_utc_time
from .ca_records import CA_CHAIN, CRL_PEM, NAMES, Records


def attach(ca: CertificateAuthority, params: CaOptions) -> None:
    """Set ``former_names`` of a key of the CA. A name whose chain has expired is left out."""
    records = Records(params["records"], params["certificate"], ca.key_id)
    try:
        paths = ca_history.list_former_names(params["certificate"], ca.key_id)
        for name in ca_history.list_directory(os.path.join(records.path, NAMES)):
            if name != ca.name_id:
                paths.append(records.locate_under_name(name, CA_CHAIN))
    except KeyopsError as error:
        cause = f"The former names of a CA were not searched for: {error.cause}"
        messages.report(Message("unreadable-ca-history", cause, error.remedy, place=params["certificate"]))
        return

    found = []
    for path in paths:
        try:
            file = safe_files.read_existing(path)
            if file is not None:
                found.append(CertificateAuthority(file.content))
        except KeyopsError as error:
            cause = f"A CA signs no CRL under a former name until you restore {path}: {error.cause}"
            messages.report(Message("unreadable-ca-history", cause, error.remedy, place=path))

    latest = {}
    for former in sorted(found, key=lambda former: former.not_after):
        if former.key_id == ca.key_id and former.name_id != ca.name_id and times.now() < former.not_after:
            latest[former.name_id] = former
    ca.former_names = [latest[name] for name in sorted(latest)]


def remember(ca: CertificateAuthority, records: Records) -> None:
    """Keep the CA's chain under its current name. The caller holds the lock."""
    path = records.locate_under_name(ca.name_id, CA_CHAIN)
    content = ca.encode_chain().encode()
    kept = safe_files.read_existing(path)
    if kept is None or kept.content != content:
        ca_history.store(safe_files.NewFile(path, content, 0o644))


def list_crls(ca: CertificateAuthority, records: Records) -> list[str]:
    """Return the paths of the PEM CRLs that a key has signed under its former names."""
    paths = [records.locate_under_name(former.name_id, CRL_PEM) for former in ca.former_names]
    return [path for path in paths if os.path.lexists(path)]


def is_needed(former: CertificateAuthority, records: Records) -> bool:
    """Return whether a certificate under a former name may be unexpired. Missing or damaged records prove nothing."""
    has_records = False
    try:
        for certificate in records.iterate_issued():
            if certificate.issuer != former.chain[0].subject:
                continue
            if times.now() <= get_utc_time(certificate, "not_valid_after"):
                return True
            has_records = True
    except KeyopsError:
        return True
    return not has_records
