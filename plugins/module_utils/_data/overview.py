# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What came of the data, for people who have to work with it: how much can be read, how much not, why, what to do.

The first screen says all of that; behind it are the sources and the first items that cannot be read. No time is in it,
so the same work gives the same text.
"""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import SourceRow

_WIDTH = 100
#: For each class of error: what it means, and what to do. Others are obstacles of the host, whose detail says it.
_REASONS = {
    "NoKeyForData": (
        "encrypted to somebody else, or to a key that was not provided",
        "Look for an older or a newer key of the owner, and run again with it.",
    ),
    "DataNotOpened": (
        "the key does not decrypt it, or it was altered",
        "Compare it with a backup, or ask the sender for it.",
    ),
    "DataDamaged": ("truncated or damaged", "Compare it with a backup, or ask the sender for it."),
    "DataUnsupported": (
        "a link, or an unsupported kind of encryption or file",
        "The details say what it is, and which program opens it.",
    ),
    "DataTooLarge": ("too large to be examined", "Decrypt it by hand: openssl cms -decrypt."),
    "NotEncrypted": ("marked as encrypted, but not encrypted", "Nothing: it can be read as it is."),
}
_OBSTACLE = (
    "a problem on the computer that ran the decryption",
    "Fix the problem that the details describe, and run again.",
)


def write_overview(rows: Sequence[SourceRow], report_path: str | None, request_facts: Mapping[str, str]) -> str:
    """The text.

    Args:
        rows: what came of each source, as in the result.
        report: the file with every item, if there is one.
        case: what the recovery request says of it, by what that is; empty without a request.
    """
    items = sum(row["items"] for row in rows)
    decrypted = sum(row["decrypted"] for row in rows)
    kept = sum(row["kept"] for row in rows)
    failed = sum(row["failed"] for row in rows)
    readable = decrypted + kept

    lines = [f"{label + ':':<9}{text}" for label, text in request_facts.items()]
    if request_facts:
        lines.append("")

    lines += [
        f"{readable:,} of {items:,} messages and files can be read:",
        f"{decrypted:>9,}  were encrypted and are now decrypted",
        f"{kept:>9,}  were not encrypted",
        "",
        f"{failed:,} cannot be read." if failed else "Nothing is missing.",
    ]
    lines += _explain_failures(rows)
    if failed:
        lines += ["", "Unreadable items are copied to the output unchanged, unless the details below say otherwise."]

    lines += ["", "Sources", "-------"]
    for row in rows:
        unreadable = f", {row['failed']:,} cannot be read" if row["failed"] else ""
        lines.append(f"{row['src']}: {row['items']:,}{unreadable}\n    in {row['dest']}")

    if failed:
        lines += ["", "What cannot be read", "-------------------"]
        lines += _list_failures(rows)
        if report_path:
            lines.append(f"Full list: {report_path}")
    return "\n".join(lines) + "\n"


def _explain_failures(rows: Sequence[SourceRow]) -> list[str]:
    """Each reason with its number, the most frequent first."""
    counts: Counter[tuple[str, str]] = Counter()
    for row in rows:
        for reason, count in row["reasons"].items():
            explanation = _REASONS.get(reason, _OBSTACLE)
            counts[explanation] += count

    lines = []
    for (meaning, remedy), count in counts.most_common():
        lines.append(f"{count:>9,}  {meaning}")
        lines.append(f"{'':>9}  -> {remedy}")
    return lines


def _list_failures(rows: Sequence[SourceRow]) -> list[str]:
    lines = []
    for row in rows:
        for failure in row["failures"]:
            identifiers = (failure["item"], failure.get("message_id"))
            name = ", ".join(identifier for identifier in identifiers if identifier)
            lines.append(f"{row['src']}: {name}" if name else row["src"])
            lines += textwrap.wrap(failure["detail"], _WIDTH, initial_indent="    ", subsequent_indent="    ")

        unlisted_count = row["failed"] - len(row["failures"])
        if unlisted_count > 0:
            lines.append(f"... and {unlisted_count:,} more of {row['src']}")
    return lines
