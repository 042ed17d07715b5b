# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a playbook the obligations that the status lists for its incident (_state/ledger/unfinished_incidents.py).

Each of the vault's obligations stays on the run's list, unless the run has a more exact one for the same subject. That
holds even where the run's search contradicts the vault, because the status will go on listing it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy, offer
from ..._oversight.status import incident_steps
from ..._state.ledger.obligations import Kind, Obligation


def list_for_theft(
    recorded: Iterable[Obligation],
    found: Sequence[Obligation],
    keys_in_use: Collection[str],
    is_searched: Callable[[str], bool],
) -> Iterator[Obligation]:
    """Yield the vault's obligations that a compromise has not found itself, with their remedies.

    Args:
        found: The run's own obligations.
        keys_in_use: The stolen keys that ``found`` requires to be replaced. Their certificates are revoked after that.
        is_searched: Returns whether a host was searched.
    """
    copies = {(obligation.host, obligation.key_id) for obligation in found if _concerns_keys(obligation)}
    for obligation in _drop_found_certificates(recorded, found):
        if obligation.certificate:
            if obligation.key_id not in keys_in_use:
                yield _explain(obligation, Remedy("Have its CA revoke it, and run this again"))
        elif copies.isdisjoint({(obligation.host, obligation.key_id), (obligation.host, "")}):
            yield _explain_copy(obligation, is_searched(obligation.host))


def list_for_retirement(recorded: Iterable[Obligation], found: Sequence[Obligation]) -> Iterator[Obligation]:
    """Yield the vault's obligations that a finished retirement has not found itself. ``found`` are its own."""
    for obligation in _drop_found_certificates(recorded, found):
        if obligation.certificate:
            text = "Once nobody needs it, have its CA revoke it, and give its serial number as keyops_revoked_by_hand"
            yield _explain(obligation, offer(text, "investigate"), "This run has left the key alone")


def _concerns_keys(obligation: Obligation) -> bool:
    """Return whether an obligation is about a stolen key on its host; without a key ID, about any of them."""
    return obligation.kind in (
        Kind.SEARCH_HOST,
        Kind.READ_KEY,
        Kind.DECLARE_KEY_FILE,
        Kind.RUN_OWN_PLAY,
        Kind.REPLACE_STOLEN_KEY,
        Kind.FINISH_REPLACEMENT,
        Kind.REMOVE_COPY,
        Kind.SEARCH_TOKEN,
    )


def _drop_found_certificates(recorded: Iterable[Obligation], found: Sequence[Obligation]) -> list[Obligation]:
    digests = {obligation.certificate.digest for obligation in found if obligation.certificate}
    return [item for item in recorded if item.certificate is None or item.certificate.digest not in digests]


def _explain_copy(obligation: Obligation, is_searched: bool) -> Obligation:
    """Return the obligation for a host on which the vault expects a stolen key that the run has not found."""
    if is_searched:
        text = (
            "If the key is gone, give it an item with state: absent. If its file has other keys, give the file an "
            "ordinary item. Then run apply, and run this again"
        )
        remedy = offer(text, "release_key", host=obligation.host, key_id=obligation.key_id)
        return _explain(obligation, remedy, "This run has not found it there")
    include = offer(escape_controls(f"Add {obligation.host} to keyops_hosts, and run this again"), "correct")
    return _explain(obligation, include, "That host was not searched")


def _explain(obligation: Obligation, remedy: Remedy, finding: str = "") -> Obligation:
    """Return one of the vault's obligations with a cause and a remedy. ``finding`` is what this run adds to it."""
    cause = f"The vault shows that {incident_steps.describe(obligation)}"
    return replace(obligation, cause=f"{cause}. {finding}" if finding else cause, remedy=remedy + ".")
