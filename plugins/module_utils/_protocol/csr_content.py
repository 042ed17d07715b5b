# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options that specify what a CSR requests, and the facts that are reported about it."""

from __future__ import annotations

from typing import TypedDict


class ExtensionOption(TypedDict):
    """An item of ``extensions``."""

    oid: str
    value: str
    critical: bool


class NameOptions(TypedDict):
    """The names in a CSR."""

    subject: object
    subject_alt_name: list[str]


class RequestOptions(NameOptions):
    """The CSR options for any key (``option_specs.CSR_CONTENT``)."""

    extended_key_usage: list[str]
    extensions: list[ExtensionOption]


class NameConstraintsOption(TypedDict):
    """The option ``name_constraints``."""

    permitted: list[str]
    excluded: list[str]


class LimitOptions(TypedDict, total=False):
    """The limits of a CA (``option_specs.CA_LIMITS``)."""

    path_length: int | None
    name_constraints: NameConstraintsOption | None


class SignerRequestOptions(RequestOptions, LimitOptions):
    """The CSR options for a signing key (``option_specs.SIGNING_CSR_CONTENT``)."""

    certificate_authority: bool
    tls_feature: list[str]


class ContentOptions(SignerRequestOptions):  # pylint: disable=duplicate-bases
    """All options that determine the content of a CSR."""

    challenge_password: str | None


class _OptionalContent(LimitOptions, total=False):
    extensions: list[ExtensionOption]
    tls_feature: list[str]
    challenge_password: str | None


class PartialContentOptions(NameOptions, _OptionalContent):
    """The same as ``ContentOptions``, for callers that do not have all of the options."""

    extended_key_usage: list[str]
    certificate_authority: bool


class ContentFacts(TypedDict):
    """The public content of a CSR."""

    key_id: str
    subject: str
    subject_alt_name: list[str]
    key_usage: list[str]
    extended_key_usage: list[str]
    certificate_authority: bool
    #: The DER of each value in hexadecimal, by OID.
    extensions: dict[str, str]
