# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the certificates at ``*.next`` with those in use (replacements.py), and put the result in their rows."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from ....module_utils._base.formats import clocks, times
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.key_rotation import KeyItem
from ..._certificates import ca_moves, listed_roots, replacements
from ..._certificates.replacements import Standing
from ..._certificates.successor_certificates import Verdict
from ..._state.vault.contract import Vault
from .rotation_rows import CheckedRow


def compare(
    item: KeyItem, row: CheckedRow, is_unusable: bool, read_trusted_roots: Callable[[], object], vault: Vault | None
) -> CheckedRow:
    """Return the row with its next certificate refused, or with the problems that its installation reports.

    Args:
        is_unusable: The key in use is banned, or its certificate counts as revoked.
    """
    verdict = _get_verdict(row)
    if verdict is None or verdict.candidate is None or verdict.problem:
        return row
    installed_issuer_id = ca_moves.find_installed_issuer(verdict.in_use, row["issuer_id"], vault)
    move = ca_moves.classify(installed_issuer_id, row["next_issuer_id"], item["keep_ca"])
    candidate = replace(verdict.candidate, move=move)
    roots = listed_roots.read_for_comparison(candidate, verdict.in_use, read_trusted_roots, vault)
    defects = replacements.compare(candidate, verdict.in_use, roots)
    standing = Standing.CANNOT_STAY if is_unusable else _evaluate_pair(row, verdict)
    refusal = replacements.find_refusal(defects, verdict.ordered is not None, standing)

    if refusal:
        verdict = replace(verdict, problem=str(refusal), remedy=Remedy(steps=refusal.remedy.steps), is_less_usable=True)
    else:
        verdict = replace(verdict, advice=(*verdict.advice, *replacements.list_problems(defects)))
    verdict = replace(verdict, candidate=None)
    if "supplied" in row:
        return {**row, "supplied": verdict}
    return {**row, "state": "waiting" if refusal else "ready", "problem": verdict.problem, "verdict": verdict}


def _get_verdict(row: CheckedRow) -> Verdict | None:
    if "supplied" in row:
        return None if row["is_supplied_installed"] else row["supplied"]
    return row.get("verdict")


def _evaluate_pair(row: CheckedRow, verdict: Verdict) -> Standing:
    """Return whether the pair in use can stay, as far as its files show."""
    if row["begun"] or row["other_key_id"]:
        return Standing.CANNOT_STAY
    if verdict.in_use is None:
        return Standing.CANNOT_STAY if row["leaf"] else Standing.CAN_STAY
    now = times.now()
    begin, _end = verdict.in_use.validity
    if clocks.is_future(begin, now, times.parse(row["now"])):
        return Standing.CANNOT_STAY
    return replacements.evaluate_expiry(verdict.in_use, now)
