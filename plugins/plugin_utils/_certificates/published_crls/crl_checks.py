# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide from facts alone whether a CA's clients get a current CRL at one URL.

1. Only a CRL that the CA's key has signed counts. Anything else is no answer.
2. A CRL that lacks one of the CA's revocations is a problem.
3. So is an overdue one. Without an answer, that is decided for the last CRL that was seen at the URL.
4. So is a failure to write the file, if no CRL was ever seen at the URL.
5. Any other missing answer or failure is advice, since clients still have a valid CRL, or the CA is new.

Rule 3 applies only if the CA has a later CRL. Otherwise no publication would help, and the renewal reports the cause.
"""

from __future__ import annotations

from dataclasses import dataclass

from ....module_utils._base.errors import FormatError, record_missing_library
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.ca import crl_dates, crl_publication, crl_sets, trusted_cas
from ....module_utils._protocol.key_services import CrlDates
from ..._ansible.failures import Failure
from .publications import ExpectedCrl, Publication

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True, kw_only=True)
class Facts:
    """What a run knows about one URL.

    Attributes:
        served: The CRL at the URL, if the CA has signed it.
        silence: Otherwise, why there is none.
        last_seen: The dates of the last CRL that an earlier run has found there.
        write_failure: Why the run has not written the file.
    """

    publication: Publication
    expected: ExpectedCrl
    served: x509.CertificateRevocationList | None
    silence: str = ""
    last_seen: CrlDates | None = None
    write_failure: Failure | None = None


def authenticate(content: bytes, expected: ExpectedCrl) -> x509.CertificateRevocationList | None:
    """Return the CRL in an answer, or None unless the CA has signed it."""
    try:
        crl = crl_sets.parse(content)[0]
    except FormatError:
        return None
    certificate = trusted_cas.load([expected.certificate])[0]
    return crl if crl_publication.is_signed_by_key_of(crl, certificate) else None  # 1


def evaluate(facts: Facts) -> Message | None:
    """Return the problem or the advice for a URL, or None if all is well."""
    url = facts.expected.url
    harm = _find_harm(facts)
    causes = [harm] if harm else []
    if facts.served is None:
        causes.append(f"{url} gives the controller no CRL of its CA: {facts.silence}")
    if facts.write_failure:
        directory = facts.publication.describe_directory()
        causes.append(f"The CRL for {url} was not written to {directory}: {facts.write_failure.message}")
    if not causes:
        return None

    cause = ". ".join(cause.rstrip(". ") for cause in causes)
    is_unpublished = facts.write_failure and facts.served is None and facts.last_seen is None  # 4
    if harm or is_unpublished:
        return Message("stale-published-crl", cause, _offer_publication(facts), place=url)
    return Message("unconfirmed-published-crl", cause, _offer_publication(facts), place=url)  # 5


def _find_harm(facts: Facts) -> str:
    """Return why clients accept a revoked certificate or will soon reject valid ones; empty if they do neither."""
    url = facts.expected.url
    own = crl_sets.parse(facts.expected.crl.encode())[0]
    if facts.served is not None:
        lacking = crl_sets.list_serials(own) - crl_sets.list_serials(facts.served)  # 2
        if lacking:
            return (
                f"The CRL at {url} lacks {len(lacking)} revocation(s), so clients still accept the serial number "
                f"{min(lacking)}"
            )

    dates = facts.last_seen if facts.served is None else crl_sets.read_dates(facts.served)  # 3
    if dates is None or dates["this_update"] >= crl_sets.read_dates(own)["this_update"]:
        return ""
    if not crl_dates.is_overdue(dates, facts.publication.is_offline):
        return ""
    subject = f"The last CRL that was seen at {url}" if facts.served is None else f"The CRL at {url}"
    return f"{subject} is overdue: clients reject all certificates of its CA from {dates['next_update']}"


def _offer_publication(facts: Facts) -> Remedy:
    publication = facts.publication
    if facts.write_failure:
        correct = offer("Correct that, and run this again", "publish_crl", url=facts.expected.url)
        return Remedy(steps=tuple(facts.write_failure.remedies)) + correct
    if publication.directory:
        text = f"Have that URL serve {facts.expected.file_name} from {publication.describe_directory()}"
    else:
        text = "Set issuer.authority.crl_directory, or have that URL serve the present crl.der of the CA's records"
    return offer(f"{text}, and run this again", "publish_crl", url=facts.expected.url)
