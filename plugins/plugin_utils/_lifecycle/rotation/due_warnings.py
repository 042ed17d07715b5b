# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Say why the certificate of a key without an item is due."""

from __future__ import annotations

import datetime

from ....module_utils._base.errors import CertificateRefused, FormatError
from ....module_utils._base.formats import times
from ....module_utils._pki.ca import ca_replies
from ..._certificates import issued
from ..._certificates.key_facts import Criteria, HostFacts, InstalledCertificate, KeyOptions, VaultFacts
from . import key_plans


def describe_if_due(key: str, certificates: str, ahead: datetime.timedelta) -> str | None:
    """Return why a key's certificate is due, or an empty string if it is not.

    Args:
        certificates: The certificate and its chain as PEM. If they are unreadable, the result is None.
    """
    try:
        installed = issued.read(certificates)
        not_before, not_after = installed.validity
    except (CertificateRefused, FormatError):
        return None

    certificate = InstalledCertificate(not_before, not_after, _find_chain_expiry(installed))
    host = HostFacts(key_id=installed.facts.key_id, certificate=certificate)
    plan = key_plans.plan_key(KeyOptions(key), host, VaultFacts(), Criteria(times.now(), ahead))
    return plan.describe_reasons()


def _find_chain_expiry(installed: issued.IssuedCertificate) -> datetime.datetime | None:
    """Return when the longest-lived path of the certificate's issuers expires."""
    if len(installed.parts) == 1:
        return None
    expiry = ca_replies.find_chain_expiry(installed.parts)
    return times.parse(expiry) if expiry else None
