# SPDX-License-Identifier: GPL-3.0-or-later

"""Read which mutants change no behaviour, and why. harmless_mutants/README.md has the format."""

from __future__ import annotations

from pathlib import Path

_DIRECTORY = Path(__file__).with_name("harmless_mutants")


def read_reasons(directory: Path = _DIRECTORY) -> dict[str, str]:
    """Return the reason for each mutant's name. Raise ValueError if one has none."""
    reasons = {}
    for path in sorted(directory.glob("*.txt")):
        for paragraph in filter(str.strip, path.read_text().split("\n\n")):
            lines = paragraph.strip().splitlines()
            names = [line.strip() for line in lines if line.lstrip().startswith("plugins/")]
            reason = " ".join(line.strip() for line in lines if line.strip() not in names)
            if not names or not reason:
                raise ValueError(f"{path}: this paragraph needs both a mutant and a reason: {lines[0]}")
            reasons.update(dict.fromkeys(names, reason))
    return reasons
