# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Match the replies of issuers with the CSRs that wait, for the filters by_issuer, ca_batches and waiting_keys."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from typing import Any, TypedDict

from ...module_utils._protocol.issuer_types import IssuedRow
from ...module_utils._protocol.key_certificate import WaitingRow


class Reply(TypedDict):
    """An issuer's reply to one CSR. It contains no secret, so it may be a fact."""

    key: str | None
    #: The path of the certificate.
    certificate: str
    #: The issuer's result row, which is added to the item of key_certificate.
    reply: Mapping[str, Any]
    is_issued: bool


def match_batch(row: WaitingRow, leader: str, results: Mapping[str | None, IssuedRow]) -> Reply:
    """Return a CA's reply from the leader's results by CSR, or a refusal if the leader has stopped without one."""
    result = results.get(row["request"])
    if result is None:
        message = f"{leader} was to submit the CSR to the CA, but has failed. Correct its error, or run without it"
        refusal = {"issued": None, "error_class": "HostError", "error": message}
        return _build_reply(row, refusal, is_issued=False)
    return _build_reply(row, result, is_issued=result["issued"] is not None)


def match_orders(rows: Sequence[WaitingRow], results: Sequence[IssuedRow]) -> list[Reply]:
    """Return the replies to the ACME orders that have succeeded. A failed task may have no results."""
    pairs = zip(rows, results, strict=False)
    return [_build_reply(row, result, is_issued=True) for row, result in pairs if result.get("issued")]


def match_files(rows: Sequence[WaitingRow], failed_keys: Container[str]) -> list[Reply]:
    """Return an empty reply for each CSR for which the user's tasks have left a certificate in a file."""
    return [_build_reply(row, {}, is_issued=True) for row in rows if row["key"] not in failed_keys]


def add_to_items(items: Sequence[Mapping[str, Any]], replies: Sequence[Reply]) -> list[dict[str, Any]]:
    """Return those items of key_certificate whose certificates were issued, each with its reply."""
    issued = {reply["certificate"]: reply["reply"] for reply in replies if reply["is_issued"]}
    return [{**item, **issued[item["certificate"]]} for item in items if item["certificate"] in issued]


def _build_reply(row: WaitingRow, result: Mapping[str, Any], *, is_issued: bool) -> Reply:
    return Reply(key=row["key"], certificate=row["certificate"], reply=result, is_issued=is_issued)
