# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and steps of the module signed_certificates."""

from __future__ import annotations

from typing import Literal, TypedDict

from .common import PolicyOptions
from .issuer_types import CaOptions, IssuedRow
from .key_storage import KeyFileFacts
from .revocation_notes import Notes
from .step import Step


class UrlOptions(TypedDict):
    """The URLs that the CA puts into certificates."""

    crl_url: str | Literal[False] | None
    ca_issuers_url: str | None
    ocsp_url: str | None


class Options(CaOptions, UrlOptions, PolicyOptions):
    """The module's options."""

    requests: list[str]
    days: int
    extensions: list[str]
    on_refusal: str
    possession_verified: bool
    renewals: list[str]
    purpose: list[str]
    names: list[str]


class CaKeyFacts(TypedDict):
    """What a policy has rules for about a CA's key."""

    #: None if it is unknown.
    algorithm: str | None
    file: KeyFileFacts


class CaRow(CaKeyFacts):
    """A CA, as its host describes it."""

    #: Its certificate in PEM.
    certificate: str


class NewRecords(TypedDict):
    """The host's extra result ``new_records``, if the CA had no records. The controller decides whether to warn."""

    key_id: str
    path: str


DESCRIBE: Step[None, None, CaRow] = Step("describe")
#: The relay from the host is ``NOTES_NEEDED`` or None.
SIGN: Step[Notes | None, str, IssuedRow] = Step(None)
