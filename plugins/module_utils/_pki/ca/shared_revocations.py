# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the revocations that one key of a CA must take over from its other keys.

GnuTLS keeps only the latest CRL of each issuer name, whichever key has signed it, and etcd compares only serial numbers
with the first CRL of a file. So each key lists all, even if its name differs. The other keys' records are only read, so
it does not matter whether those keys are banned or removed.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping

from ..._base import messages
from ..._base.errors import KeyopsError
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.messages import Message
from ..._protocol.issuer_types import CaOptions
from . import ca_history
from .authority import CertificateAuthority
from .ca_records import CA_CHAIN, Records, Revocation


def list_sources(ca: CertificateAuthority, records: Records, keys: Iterable[CertificateAuthority]) -> list[Records]:
    """Return the records of the CA's other keys.

    ``keys`` has the CA's known keys. One that was lost, or replaced by another tool, is recognized by its name.
    """
    short_ids = {key.key_id[:16] for key in keys}
    directory = os.path.dirname(records.path)
    try:
        for short_id in ca_history.list_directory(directory):
            other = Records(directory, "", short_id)
            if any(os.path.lexists(other.locate_under_name(name, CA_CHAIN)) for name in ca.name_ids):
                short_ids.add(short_id)
    except KeyopsError as error:
        cause = f"The records of a CA's other keys were not searched for: {error.cause}"
        messages.report(Message("unreadable-ca-history", cause, error.remedy, place=directory))
    short_ids.discard(ca.key_id[:16])
    return [Records(directory, "", short_id) for short_id in sorted(short_ids)]


def find_missing(
    records: Records, sources: Iterable[Records], known: Mapping[SerialNumber, Revocation] | None = None
) -> list[Revocation]:
    """Return the revocations in ``sources`` that would change a key's records.

    ``known`` has the key's own revocations, if the caller has read them.

    Raises:
        FileError, StateError: The key's own records are unreadable or damaged.
    """
    offered: list[Revocation] = []
    for source in sources:
        try:
            offered += source.read_revocations().values()
        except KeyopsError as error:
            cause = f"A CRL may lack the revocations of another key of the CA: {error.cause}"
            messages.report(Message("unreadable-ca-history", cause, error.remedy, place=source.path))
    if not offered:
        return []

    own = records.read_revocations() if known is None else known
    # Another tool may have given the same serial number to a certificate of each key.
    issued = {serial: key_id for key_id, serial in records.list_issued()}
    missing = []
    for revocation in offered:
        if issued.get(revocation.serial, revocation.key_id) != revocation.key_id:
            continue
        previous = own.get(revocation.serial)
        if previous is None or previous.merge(revocation) != previous:
            missing.append(revocation)
    return missing


def is_behind(params: CaOptions, ca: CertificateAuthority, keys: Iterable[CertificateAuthority]) -> bool:
    """Return whether one of a CA's keys has a CRL that lacks a revocation of the others. Raise KeyopsError."""
    records = Records(params["records"], params["certificate"], ca.key_id)
    with messages.hold():  # the next CRL reports them
        sources = list_sources(ca, records, keys)
        if not sources or not ca.may_sign_crls or not records.is_in_use():
            return False
        return bool(find_missing(records, sources))
