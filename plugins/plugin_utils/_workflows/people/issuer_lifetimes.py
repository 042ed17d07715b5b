# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of an issuer whose certificates expire too soon for people, in the run that puts them into files.

No text names a person, an entry or a date, so that a run shows it once.
"""

from __future__ import annotations

import datetime

from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ..._certificates import issued
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import Issuer

_MIN_DAYS = 180
_REPLACEMENT = "Do that before you hand out files, and replace those that are written with keyops_people_resend"


def inspect(issuer_option: object, pem: str) -> list[Message]:
    """Return the advice about a validated certificate of this issuer."""
    begin, end = issued.read(pem).validity
    # The period includes its last second (RFC 5280 section 4.1.2.5).
    if (end - begin + datetime.timedelta(seconds=1)).days < _MIN_DAYS:
        return [_explain_short_lifetime(registry.load(issuer_option))]
    return []


def predict(issuer_option: object) -> list[Message]:
    """Return the advice that follows from an issuer's settings, for check mode."""
    issuer = registry.load(issuer_option)
    days = str(issuer.get_days())
    if days.isdecimal() and int(days) < _MIN_DAYS:
        return [_explain_short_lifetime(issuer)]
    return []


def _explain_short_lifetime(issuer: Issuer) -> Message:
    return Message(
        "short-lifetime-for-people",
        f"people's certificates from the issuer {issuer.kind} have a lifetime of less than {_MIN_DAYS} days, and each "
        "renewal needs a new file and page for everyone",
        Remedy(f"{issuer.lifetime_remedy}. {_REPLACEMENT}"),
    )
