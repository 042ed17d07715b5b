# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a vault's notes state about holders and standing, as docs/formats.md specifies, without the collection's code.

A fact does not depend on the number of its note, so the facts of two vaults that have diverged can be compared.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass

from simulation import locations
from simulation.vault_reader import VaultContents

HOLDERS = "holders"
STANDING = "standing"
RECOVERABILITY = "recoverability"

_DIGEST = "[0-9a-f]{64}"
#: By topic, the paths of the notes whose existence is the fact.
_MARKS = {
    HOLDERS: re.compile("signing/(certificate|replaced|managed|fresh|issuer)/.+"),
    STANDING: re.compile(
        f"(signing|signing/(revoked|reported|tainted|affected)|freezes/(ban|departed|alarm)|destroyed)/{_DIGEST}"
        "|destroyed/revision/.+"
    ),
}
#: A path in a series is the series' name and a number.
_NUMBERED_PATH = re.compile(r"(.+/)(\d{1,8})|(signing/owner/.+)(\d{8})|(.+)(\d{12})")
#: By format, the topic and the member of the series in which every note applies.
_CUMULATIVE = {
    "keyops-holder/1": (HOLDERS, "host"),
    "keyops-token-user/1": (HOLDERS, "host"),
    "keyops-freeze/1": (STANDING, "reason"),
    "keyops-hold/1": (STANDING, "reason"),
}
#: The same for the series in which the last note applies.
_LATEST = {
    "keyops-key-owner/1": (HOLDERS, "key_owner"),
    "keyops-person/2": (HOLDERS, "person"),
    "keyops-host-state/1": (STANDING, "state"),
    "keyops-owner-state/1": (STANDING, "state"),
    "keyops-agent-state/1": (STANDING, "state"),
    "keyops-write-off/1": (RECOVERABILITY, "reason"),
}
#: The states that end the restrictions of a host or an owner.
_IN_SERVICE = ("rebuilt", "returned")


@dataclass(frozen=True, order=True)
class Subject:
    """What a fact is about.

    Attributes:
        series: The path of its notes, without their numbers.
        entry: What distinguishes it from the series' other facts, such as a key's location.
    """

    topic: str
    series: str
    entry: str = ""

    def __str__(self) -> str:
        """Return the series and the entry."""
        return f"{self.series} {self.entry}".strip()


@dataclass(frozen=True)
class Fact:
    """The value of a subject, which is None once it is withdrawn, and the path of the note that last changed it."""

    value: object = None
    source: str = ""


def read(vault: VaultContents) -> dict[Subject, Fact]:
    """Return all facts of a vault."""
    facts = {}
    for topic, pattern in _MARKS.items():
        for path in filter(pattern.fullmatch, vault.objects):
            facts[Subject(topic, path)] = Fact(True, path)

    for series, notes in _list_series(vault):
        table: dict[Subject, object] = {}
        for number, path in enumerate(notes, start=1):
            _apply(table, series, number, json.loads(vault.objects[path]))
            for subject, value in table.items():
                if value != facts.get(subject, Fact()).value:
                    facts[subject] = Fact(value, path)
    return facts


def _list_series(vault: VaultContents) -> Iterator[tuple[str, list[str]]]:
    """Yield each series of notes with its paths. As for every reader, a series ends at the first gap."""
    paths_by_series: dict[str, dict[int, str]] = {}
    for path in vault.objects:
        match = _NUMBERED_PATH.fullmatch(path)
        if match and path.startswith(("signing/", "freezes/", "places/", "holds/", "destroyed/")):
            series, number = filter(None, match.groups())
            paths_by_series.setdefault(series, {})[int(number)] = path

    for series, by_number in paths_by_series.items():
        paths: list[str] = []
        while len(paths) + 1 in by_number:
            paths.append(by_number[len(paths) + 1])
        yield series, paths


def _apply(table: dict[Subject, object], series: str, number: int, note: dict) -> None:
    """Update the values of one series with its next note."""
    version = note["format"]
    if version in _CUMULATIVE and not note.get("decision_id"):  # with that, it only releases holds
        topic, member = _CUMULATIVE[version]
        table[Subject(topic, series, note[member])] = True
    elif version in _LATEST:
        topic, member = _LATEST[version]
        table[Subject(topic, series)] = None if note[member] in _IN_SERVICE else note[member] or None
    elif version == "keyops-places/1":
        for entry in note["keys"]:
            former = [subject for subject, key_id in table.items() if key_id == entry["key_id"]]
            table.update(dict.fromkeys(former))
            table[Subject(HOLDERS, series, locations.get_name(entry["place"]))] = entry["key_id"] or None
    elif version == "keyops-journal/1":
        if note["since"] == number:
            table.update(dict.fromkeys(table))
        for entry in note["entries"]:
            table[Subject(HOLDERS, series, entry["name"])] = entry["value"] or None
