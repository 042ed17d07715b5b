# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the certificates at ``*.next`` with those in use (replacements.py), and put the result in their rows."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from ....module_utils._base.formats import clocks, times
from ....module_utils._base.remedies import Remedy
from ..._certificates import listed_roots, replacements
from ..._certificates.successor_certificates import Verdict
from ..._state.vault.contract import Vault
from .rotation_rows import CheckedRow


def compare(
    row: CheckedRow, is_unusable: bool, read_trusted_roots: Callable[[], object], vault: Vault | None
) -> CheckedRow:
    """Return the row with its next certificate refused, or with the problems that its installation reports.

    Args:
        is_unusable: The key in use is banned, or its certificate counts as revoked.
    """
    verdict = _get_verdict(row)
    if verdict is None or verdict.candidate is None or verdict.problem:
        return row
    roots = listed_roots.read_for_comparison(verdict.candidate, verdict.in_use, read_trusted_roots, vault)
    defects = replacements.compare(verdict.candidate, verdict.in_use, roots)
    refusal = None
    if not (is_unusable or _must_be_replaced(row, verdict)):
        refusal = replacements.find_refusal(defects, is_ordered=verdict.ordered is not None)

    if refusal:
        verdict = replace(verdict, problem=str(refusal), remedy=Remedy(steps=refusal.remedy.steps), is_less_usable=True)
    else:
        verdict = replace(verdict, advice=(*verdict.advice, *(defect.message for defect in defects)))
    verdict = replace(verdict, candidate=None)
    if "supplied" in row:
        return {**row, "supplied": verdict}
    return {**row, "state": "waiting" if refusal else "ready", "problem": verdict.problem, "verdict": verdict}


def _get_verdict(row: CheckedRow) -> Verdict | None:
    if "supplied" in row:
        return None if row["is_supplied_installed"] else row["supplied"]
    return row.get("verdict")


def _must_be_replaced(row: CheckedRow, verdict: Verdict) -> bool:
    """Return whether a switch has begun, or the certificate in use is invalid or about to expire."""
    if row["begun"] or row["other_key_id"]:
        return True
    if verdict.in_use is None:
        return bool(row["leaf"])
    now = times.now()
    begin, _end = verdict.in_use.validity
    return clocks.is_future(begin, now, times.parse(row["now"])) or replacements.expires_soon(verdict.in_use, now)
