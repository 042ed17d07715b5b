# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A firm of any size whose people have two keys each, for measuring the everyday runs of the playbook people."""

from __future__ import annotations

import csv
import datetime
from collections.abc import Iterator
from pathlib import Path

from key_files.made_keys import create_key_and_certificate

PURPOSES = ("smime_encryption", "smime_signing")


class Firm:
    """A list of people, which is empty at first. ``variables`` are the station's, without its vault and agents."""

    def __init__(self, directory: Path, ca: Path, purposes: tuple[str, ...] = PURPOSES) -> None:
        self.rows: list[dict[str, str]] = []
        self.delivered = directory / "state" / "people"
        self.help_desk_key = directory / "helpdesk.key"
        self._list = directory / "staff.csv"
        help_desk = directory / "helpdesk.pem"
        create_key_and_certificate(self.help_desk_key, help_desk, "help desk", "EC:P-256", "keyAgreement")
        issuer = {"key": f"{ca}/ca.key", "certificate": f"{ca}/ca.pem", "records": f"{directory}/records", "days": 365}
        self.variables = {
            "keyops_people": str(self._list),
            "keyops_people_keys": [{"purpose": purpose, "algorithm": "ec-p256"} for purpose in purposes],
            "keyops_people_passwords_to": str(help_desk),
            "keyops_issuer": {"authority": {**issuer, "crl_url": False}},
            "keyops_state_dir": str(directory / "state"),
        }

    def hire(self, count: int) -> None:
        """Add people to the list."""
        for number in range(len(self.rows), len(self.rows) + count):
            self.rows.append({"id": f"e{number:05}", "name": f"Person {number}", "email": f"p{number}@example.com"})
        self._save()

    def dismiss(self, row: dict[str, str]) -> None:
        """Give a row a last day that has passed."""
        row["left"] = str(datetime.date.today() - datetime.timedelta(days=2))
        self._save()

    def take_files(self) -> None:
        """Take all files and pages from the station."""
        for path in [*self.delivered.glob("files/*"), *self.delivered.glob("pages/*")]:
            path.unlink()

    def renew_everyone(self) -> None:
        """Have the next run replace all keys. A new name does that without a wait for the expiry."""
        for row in self.rows:
            row["name"] += " Jr"
        self._save()

    def iterate_events(self) -> Iterator[tuple[str, dict[str, str]]]:
        """Prepare one everyday run after the other, and yield its name and its extra variables."""
        yield "nothing to do", {}
        self.hire(1)
        yield "one joiner", {}
        present = [row for row in self.rows if "left" not in row]
        self.dismiss(present[0])
        yield "one leaver", {}
        yield "one lost device", {"keyops_people_lost_device": present[-2]["id"], "keyops_reason": "left on a train"}

    def _save(self) -> None:
        with self._list.open("w", newline="") as staff:
            writer = csv.DictWriter(staff, ["id", "name", "email", "left"])
            writer.writeheader()
            writer.writerows(self.rows)
