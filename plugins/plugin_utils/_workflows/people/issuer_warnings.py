# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of an issuer whose certificates serve people badly, in the run that puts them into files.

No text names a person, an entry or a date, so that a run shows it once.
"""

from __future__ import annotations

import datetime

from ....module_utils._base.errors import record_missing_library
from ....module_utils._base.formats import x509_loading
from ..._certificates import issued
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import Issuer

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_MIN_DAYS = 180
_REPLACEMENT = "Do that before you hand out files, and replace those that are written with keyops_people_resend"


def inspect(issuer_option: object, pem: str) -> list[str]:
    """Return the warnings about a validated certificate of this issuer."""
    issuer = registry.load(issuer_option)
    certificate = issued.read(pem)
    begin, end = certificate.validity
    warnings = []
    if not _names_revocation_source(certificate.chain[0]):
        warnings.append(_explain_missing_source(issuer))
    # The period includes its last second (RFC 5280 section 4.1.2.5).
    if (end - begin + datetime.timedelta(seconds=1)).days < _MIN_DAYS:
        warnings.append(_explain_short_lifetime(issuer))
    return warnings


def predict(issuer_option: object) -> list[str]:
    """Return those of the warnings that follow from an issuer's settings, for check mode."""
    issuer = registry.load(issuer_option)
    days = str(issuer.get_days())
    warnings = []
    if issuer.omits_revocation_source():
        warnings.append(_explain_missing_source(issuer))
    if days.isdecimal() and int(days) < _MIN_DAYS:
        warnings.append(_explain_short_lifetime(issuer))
    return warnings


def _names_revocation_source(certificate: x509.Certificate) -> bool:
    if x509_loading.find_extension(certificate, x509.CRLDistributionPoints):
        return True
    descriptions = x509_loading.find_extension(certificate, x509.AuthorityInformationAccess) or ()
    return any(description.access_method == x509.OID_OCSP for description in descriptions)


def _explain_missing_source(issuer: Issuer) -> str:
    return (
        f"people's certificates from the issuer {issuer.kind} name neither a CRL nor an OCSP responder, so mail "
        f"programs cannot learn of a revocation. {issuer.revocation_source_remedy}. {_REPLACEMENT}"
    )


def _explain_short_lifetime(issuer: Issuer) -> str:
    return (
        f"people's certificates from the issuer {issuer.kind} have a lifetime of less than {_MIN_DAYS} days, and each "
        f"renewal needs a new file and page for everyone. {issuer.lifetime_remedy}. {_REPLACEMENT}"
    )
