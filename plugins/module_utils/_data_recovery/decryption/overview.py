# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format the human-readable overview of recovered data: how much is readable, why the rest is not, and what to do.

All of that fits on the first screen. The sources and the first unreadable items follow. The text has no timestamp, so
the same work always gives the same text.
"""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Mapping, Sequence

from ..._protocol.data_recovery import SourceRow

_WIDTH = 100
#: The meaning and the remedy of each error class. Any other class is a problem on the host, which its detail explains.
_EXPLANATIONS = {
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
_HOST_PROBLEM_EXPLANATION = (
    "a problem on the computer that ran the decryption",
    "Fix the problem that the details describe, and run again.",
)


def format_overview(rows: Sequence[SourceRow], report_path: str | None, request_facts: Mapping[str, str]) -> str:
    """Return the text that tells a person how many messages and files were decrypted, and why the others were not.

    Args:
        rows: The counts and failures of each input file or directory, as in the module's result.
        report_path: The JSON report that lists every message and file, if there is one.
        request_facts: Details of the key recovery request, by label, to print at the top; empty without a request.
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
    """Return text lines with the count, meaning and remedy of each kind of decryption failure, most frequent first."""
    counts: Counter[tuple[str, str]] = Counter()
    for row in rows:
        for reason, count in row["reasons"].items():
            explanation = _EXPLANATIONS.get(reason, _HOST_PROBLEM_EXPLANATION)
            counts[explanation] += count

    lines = []
    for (meaning, remedy), count in counts.most_common():
        lines.append(f"{count:>9,}  {meaning}")
        lines.append(f"{'':>9}  -> {remedy}")
    return lines


def _list_failures(rows: Sequence[SourceRow]) -> list[str]:
    """Return text lines that name the first messages and files of each input that were not decrypted, and why."""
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
