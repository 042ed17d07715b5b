# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the commands that revoke certificates of AD CS, whose web enrolment cannot revoke.

A certificate is this CA's if one of the CA's keys has signed it. Another CA's serial number could name a different
certificate there, so it gets no command.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence

from ....module_utils._base import remedies
from ....module_utils._base.errors import KeyopsError, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._pki.keys import certificate_signature
from ....module_utils._protocol.common import TaskResult
from .. import revocation_outcomes
from ..revocation_outcomes import Outcome
from .adcs_settings import AdcsSettings
from .certsrv_client import CertsrvClient

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: RFC 5280 section 5.3.1.
_REASON_CODES = {"keyCompromise": 1, "cessationOfOperation": 5}


def report_commands(settings: AdcsSettings, certificates: Sequence[str], reason: str) -> TaskResult:
    """Return a module result in which each certificate of this CA has failed, with the command as its problem."""
    try:
        cas = _fetch_cas(settings)
    except KeyopsError as error:
        problem = (
            f"AD CS at {settings.url} could not be asked whether it has issued it: {error.cause}. If it has, run "
            "certutil with -revoke and the serial number on the CA"
        )
        failed = Outcome("failed", problem=remedies.format_line(problem, error.remedy), remedy=error.remedy)
        return revocation_outcomes.revoke_each(certificates, lambda _certificate: failed)

    def report(certificate: x509.Certificate) -> Outcome:
        if not any(_has_issued(ca, certificate) for ca in cas):
            return Outcome("unknown")
        command = f"certutil -revoke {SerialNumber(certificate.serial_number).format_for_ca()} {_REASON_CODES[reason]}"
        return Outcome("failed", problem=f"on the CA of {settings.url}, run '{command}' and then 'certutil -crl'")

    return revocation_outcomes.revoke_each(certificates, report)


def _fetch_cas(settings: AdcsSettings) -> list[x509.Certificate]:
    with contextlib.closing(CertsrvClient(settings)) as client:
        return [x509_loading.load_certificate(ca.der) for ca in client.fetch_ca_certificates()]


def _has_issued(ca: x509.Certificate, certificate: x509.Certificate) -> bool:
    return certificate_signature.verify_issuer(certificate, ca) is certificate_signature.Verification.VALID
