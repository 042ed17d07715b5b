# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and return values of the module revoked_certificates."""

from __future__ import annotations

from typing import TypedDict

from .common import ErrorRow
from .issuer_types import CaOptions, RevocationRow
from .revocation_notes import Notes
from .step import Step


class Options(CaOptions):
    """The module's options."""

    certificates: list[str]
    reason: str
    create_crl: bool
    days: int | None


class CrlResult(TypedDict):
    """The additional return values, if the CRL was examined."""

    crl: str
    next_update: str | None
    serials: list[str]


class CaDates(TypedDict):
    """When a CA and its CRL expire. The CRL's times are empty if there is none."""

    #: The authority key identifier of its certificates, in hexadecimal.
    id: str
    not_after: str
    #: The CA is due for renewal once a new certificate would last beyond this time.
    notice: str
    this_update: str
    next_update: str


class FormerCrl(TypedDict):
    """When the CRL of a CA's former key expires and is due. ``id`` is as in ``CaDates``."""

    id: str
    key_id: str
    next_update: str
    crl_due: str


class ReportedCopy(TypedDict):
    """The internal return value ``ca_copy``. The controller's ``CaCopy`` describes its members."""

    id: str
    not_after: str
    next_update: str
    crl_due: str
    certificate: str
    crls: list[dict[str, str]]
    former: list[FormerCrl]


#: Returns only ``ca_copy``, for an offline CA whose key is absent.
COPY: Step[None, str, RevocationRow] = Step("copy")


class StartedRecords(TypedDict):
    """An item of the host's extra result ``started_records``: a key of the CA had no records before this task."""

    path: str
    dates: CaDates


#: The relay from the host is ``NOTES_NEEDED``, ``BANS_NEEDED``, or the error class to report if a row has failed.
REVOKE: Step[Notes | None, str, RevocationRow] = Step(None)
#: The same, and returns ``full_copy``: a ``ReportedCopy`` with the CA's CRLs, or None if one is damaged.
REVOKE_AND_COPY: Step[Notes | None, str, RevocationRow] = Step("revoke_and_copy")


class PublicationRequest(TypedDict):
    """The CRLs that belong in a directory."""

    directory: str
    #: By file name, each CRL in PEM.
    crls: dict[str, str]
    #: The PEM certificates of the keys whose CRLs may be replaced before they expire.
    signers: list[str]
    #: The serial numbers that a new CRL may omit.
    expired_serials: list[str]


class PublishedRow(TypedDict):
    """What has happened to one file."""

    name: str
    changed: bool
    error: ErrorRow | None
    #: The serial numbers for which the file was not replaced.
    lost_serials: list[str]


#: Runs on the host of ``crl_directory``, and uses none of the module's options.
PUBLISH: Step[PublicationRequest, None, PublishedRow] = Step("publish")
