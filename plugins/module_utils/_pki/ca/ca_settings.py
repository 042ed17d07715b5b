# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the settings of a CA, apart from its key. The controller's early checks and the CA itself share these."""

from __future__ import annotations

from ..._base.errors import FileError, OptionError
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._protocol.signed_certificates import Options
from .authority import CertificateAuthority, build_url_extensions
from .ca_records import Records


def check_crl_days(days: int) -> None:
    """Raise OptionError if the validity period of a CRL is out of range."""
    if not 1 <= days <= 3650:
        raise OptionError("crl_days: it must be 1 to 3650")


def check_values(params: Options) -> None:
    """Raise OptionError if a period or URL is invalid. No file is read."""
    if not 1 <= params["days"] <= 36500:
        raise OptionError("days: it must be 1 to 36500")
    check_crl_days(params["crl_days"])
    build_url_extensions(params)


def load_ca(params: Options) -> CertificateAuthority:
    """Read the CA's certificate file, and raise a KeyopsError unless it suits the settings."""
    content = safe_files.read_file(params["certificate"], follow_links=True)
    ca = CertificateAuthority(content, params.get("extensions", ()))
    if params["crl_url"] and not ca.may_sign_crls:
        raise OptionError("crl_url: the CA certificate lacks the key usage cRLSign; reissue it, or omit crl_url")
    return ca


def check_records(records: Records, params: Options) -> Message | None:
    """Check that the CA can write the directory in which it records issued and revoked certificates.

    If it cannot, return the message that refuses first certificates and is a problem for renewals. Raise FileError
    instead if the option ``records`` or ``crl_url`` is set.
    """
    try:
        records.check_writable()
    except FileError as error:
        if params["records"] or params["crl_url"]:
            raise FileError(f"records: {error.cause}", error.remedy) from error
        return Message(
            "unwritable-ca-records",
            f"The CA {params['certificate']} can neither record nor revoke what it issues ({error})",
            offer("Set the CA's option records to a writable directory.", "correct"),
            place=params["certificate"],
        )
    return None
