# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The harm that each broken promise does (README.md, "Harmful failures").

A promise has the worst harm that any of its checks can find. A failure that is not listed here counts as harmful.
"""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Iterable


class Harm(enum.Enum):
    """What a failure would mean for a real fleet. Each value is the text that a run prints."""

    KEY_LOST = "harmful: key lost"
    KEY_EXPOSED = "harmful: key exposed"
    WRONG_REVOCATION = "harmful: wrong revocation"
    FALSE_SUCCESS = "harmful: false success"
    UNKNOWN = "harmful: unclassified"
    NONE = "not harmful"


PROMISES: dict[Harm, tuple[str, ...]] = {
    Harm.KEY_LOST: (
        "1: no loss",
        "1: destroyed early",
        "1: destroyed without a reason",
        "1: overwritten deposit",
        "1: locked key",
        "1: locked volume",
        "1: retired volume",
        "1: lost key replaced",
        "3: old key removed",
        "4: wrong machine",
        "5: hold",
        "7: harmful remedy",
        "match: changed",
        "merge: recoverability overwritten",
        "renew now: key replaced",
        "shared HSM: early switch",
        "shared HSM: history",
        "shared HSM: key is gone",
        "shared HSM: served key is gone",
        "token: changed without access",
        "token: key is gone",
        # The key is one accident away from its loss.
        "1: certified first",
        "1: recipient first",
        "1: wrong vault",
        "match: not archived",
        "people: not recoverable",
        "token: PIN",
        # The product destroys keys by these facts, and finds them by their labels.
        "merge: holders overwritten",
        "token: label",
    ),
    Harm.KEY_EXPOSED: (
        "2: alarm",
        "2: key outside its token",
        "2: old passphrase",
        "2: plaintext",
        "2: post-quantum layer",
        "2: secret",
        "3: wrong agents",
        "2: signing key",
        "4: inherited key",
        "5: former agents",
        "escrow: shares",
        "merge: destroyed, and back",
        "people: another person's key",
        "people: left on the station",
        "people: mixed rows applied",
        "people: no cause",
        "people: not withdrawn",
        "people: signing key",
        "policy: violation",
        "role: recovered without its item",
        "token: attributes",
        # A key is trusted, or in use, that must not be.
        "4: certified again",
        "4: renewed after departure",
        "4: restored",
        "4: stolen key",
        "merge: standing overwritten",
        "mesh: foreign root",
        "people: not banned",
        "token: former key certified",
    ),
    Harm.WRONG_REVOCATION: (
        "4: departure",
        "4: not revoked",
        "4: retirement",
        "4: revocation lost",
        "mesh: incomplete CRL",
        "mesh: older CRL",
        "mesh: revocation undone",
        "mesh: theft ignored",
        "people: not revoked",
        "people: revocation ignored",
        "people: revoked",
        "role: revoked while in use",
    ),
    Harm.FALSE_SUCCESS: (
        # A run has succeeded, but its work is not done.
        "1: false success",
        "1: stale disk key",
        "replacement: less usable",
        "1: wrong disk key",
        "4: stolen disk key",
        "apply: differs",
        "escrow: incomplete",
        "match: recovery",
        "mesh: theft ignored in silence",
        "mesh: thief accepted",
        "people: address book",
        "people: incomplete history",
        "people: no keys",
        "people: no page",
        "role: names not applied",
        "shared HSM: not removed",
        "token: certificate",
        "token: duplicate",
        "token: false success",
        "token: not removed",
        "token: old signing key",
        "token: stored certificate",
        "verdict: problem left",
        # A run has succeeded, but a service does not work.
        "3: chain",
        "3: CRL",
        "3: expired",
        "3: hung",
        "3: key",
        "3: less usable key",
        "3: outdated",
        "3: placeholder",
        "3: revoked",
        "3: service",
        "3: start limit",
        "3: unresolved",
        "3: wrong clock",
        "client: CRL",
        "client: name",
        "client: no service",
        "client: stored data",
        "client: trust",
        "mesh: handshake",
        "mesh: outage",
        "people: CRL",
        "people: outage",
        # A run does not name what it has left undone, or what was lost.
        "4: never finished",
        "4: two lists",
        "merge: destroyed, and not named",
        "merge: holders lost",
        "merge: recoverability lost",
        "merge: silent",
        "merge: standing lost",
        "mesh: no warning",
        "renew now: skipped in silence",
        "shared HSM: silent wait",
        "token: silent replacement",
        "token: skipped in silence",
        # The status or the audit shows a health that is not there.
        "1: absent volume's status",
        "1: status",
        "1: volume's status",
        "3: audit",
        "3: revocation hidden",
        "3: rollback hidden",
        "3: status",
        "4: banned disk key",
        "4: unfinished",
        "sharing: audit",
    ),
    Harm.NONE: (
        # A run fails needlessly, or its advice does not help.
        "6: repetition fails",
        "7: dead end",
        "7: no remedy",
        "7: unknown action",
        "merge: the newer file is refused",
        "mesh: offline root",
        "policy: recovery",
        "policy: refusal",
        # A prediction is wrong, or advice is missing.
        "6: --check fails wrongly",
        "6: --check misses a failure",
        "6: --check predicts",
        "6: repetition reports a change",
        "sharing: address",
        "token: no warning",
        # A run changes something needlessly. If the change does harm, another promise fails first.
        "6: --check changes",
        "6: repetition changes",
        # A run fails, but lets a certificate expire that it could have renewed.
        "overdue: not renewed",
        # A run does needless or untidy work, which touches no private key.
        "3: overlap",
        "apply: ordered twice",
        "apply: unused order",
        "approval: denial forgotten",
        "approval: submitted twice",
        "renew now: CA renewed unasked",
        "renew now: renewed twice",
        "sharing: certificate",
        "token: no public key",
    ),
}


def classify(promise: str) -> Harm:
    """Return the harm of a failure, by the name of its promise or of its unexpected exception."""
    for harm, promises in PROMISES.items():
        if promise in promises:
            return harm
    return Harm.UNKNOWN


def summarize(promises: Iterable[str]) -> str:
    """Return a line that counts the harmful and the other failures, given the broken promise of each."""
    counts = Counter(classify(promise) for promise in promises)
    harmless = counts[Harm.NONE]
    harmful = counts.total() - harmless
    return f"Failures: {harmful} harmful ({counts[Harm.UNKNOWN]} of them unclassified), {harmless} not harmful."
