# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the dates of the last CRL that a run has found at each ``crl_url``.

They count only while that URL gives no answer. No URL is ever taken from here.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import cast

from .....module_utils._base import messages
from .....module_utils._base.errors import FormatError, VaultError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._base.messages import Message
from .....module_utils._protocol.key_services import CrlDates
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault

_JOURNAL = canonical.hash_bytes(b"published CRLs")
_FIELDS = dict.fromkeys(CrlDates.__annotations__, str)


def read(vault: Vault | None, url: str) -> CrlDates | None:
    """Return the dates for a URL. Malformed ones count as none, until the next answer replaces them."""
    if vault is None or isinstance(vault, EmptyVault):
        return None
    members = journal.read(vault, paths.observed_ca, [_JOURNAL])[_JOURNAL].entries.get(url)
    try:
        canonical.check_fields(members, _FIELDS, "a published CRL")
        dates = cast(CrlDates, members)
        times.parse(dates["this_update"])
        times.parse(dates["next_update"])
    except FormatError:
        return None
    return dates


def record(vault: Vault | None, dates_by_url: Mapping[str, CrlDates]) -> None:
    """Store the dates that have changed. Report a failure."""
    if vault is None or isinstance(vault, EmptyVault) or not dates_by_url:
        return
    try:
        journal.update(vault, paths.observed_ca, _JOURNAL, lambda table: {**table.entries, **dates_by_url})
    except VaultError as error:
        cause = f"the vault does not note which CRL is published: {error.cause}"
        messages.report(Message("vault-not-updated", cause, error.remedy))
