# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The staff list, the station on which their keys are generated, and the help desk that hands out the files."""

from __future__ import annotations

import csv
import datetime
import itertools
from dataclasses import dataclass, field
from pathlib import Path

from simulation import pki
from simulation.hosts import Host

STATION = "station"
ENCRYPTION = "smime_encryption"
SIGNING = "smime_signing"
ORDER_KINDS = RESEND, NEW_DEVICE, LOST_DEVICE, ADD_DEVICE = ("resend", "new_device", "lost_device", "add_device")
_FIRST_NAMES = ("Uma", "Vito", "Wanda", "Xaver", "Yara", "Zoë")
#: The spreadsheet has these headers, which need a mapping.
_EXPORT_HEADERS = {"id": "Personnel no.", "left": "Last day of work"}


@dataclass
class Order:
    """An operator's request for one person's new keys.

    Attributes:
        earlier: The IDs of the keys in the files that the person had taken when it was first run.
        has_delivered: Whether a file with new keys was released for it.
        has_history: Whether the file with the old keys was.
    """

    kind: str
    reason: str
    earlier: frozenset[str]
    has_delivered: bool = False
    has_history: bool = False


@dataclass(eq=False)
class Employee:
    """One person. Nobody else ever has the same ID or name, but an address can pass on.

    Attributes:
        names: Every name that the person has had, oldest first.
        all_addresses: Every address that the person has had.
        is_listed: Whether the list has the person's row.
        is_dismissed: Whether ``compromise`` was told of a departure that the list lacks.
        may_have_left: Whether a run was ever told of a departure.
    """

    id: str
    names: list[str]
    addresses: list[str] = field(default_factory=list)
    all_addresses: set[str] = field(default_factory=set)
    left: datetime.date | None = None
    former_owners: list[str] = field(default_factory=list)
    is_listed: bool = True
    is_dismissed: bool = False
    may_have_left: bool = False
    orders: list[Order] = field(default_factory=list)

    def set_addresses(self, *addresses: str) -> None:
        """Replace the person's addresses."""
        self.addresses = list(addresses)
        self.all_addresses.update(addresses)

    def has_left(self, now: datetime.datetime) -> bool:
        """Return whether the person's last day is over."""
        return self.left is not None and self.left < now.date()


class Staff:
    """The people of the playbook ``people``.

    Attributes:
        employees: By ID, everyone who was ever on the list.
        purposes: Those of the entries of ``keyops_people_keys``.
        algorithms: By purpose, the algorithm of each entry.
        is_spreadsheet: Whether the list is a CSV file, and not a variable.
        has_plaintext_pages: Whether the pages are not encrypted to the help desk.
        has_private_ca: Whether the mesh's intermediate certifies the people, and not the fleet's CA.
        directory: Where the station puts ``files``, ``pages`` and ``certificates``.
        taken: The help desk's directory, to which it moves the files and pages.
    """

    def __init__(self, directory: Path, authority: pki.Authority) -> None:
        """Install the station, and give the help desk a key. The list is empty."""
        self.station = Host(STATION, directory / STATION)
        self.employees: dict[str, Employee] = {}
        self.purposes = [ENCRYPTION, SIGNING]
        self.algorithms = dict.fromkeys(self.purposes, "ec-p256")
        self.is_spreadsheet = False
        self.has_plaintext_pages = False
        self.has_private_ca = False
        self.work_directory = self.station.disk / "state/people/work"
        self.directory = self._default_directory = self.work_directory.parent
        self.taken = directory / "help-desk/taken"
        self.taken.mkdir(parents=True)
        self.help_desk_key = self.taken.with_name("help-desk.key")
        self._help_desk_certificate = self.taken.with_name("help-desk.pem")
        self._spreadsheet = self.taken.with_name("staff.csv")
        self._numbers = itertools.count(1)

        key = pki.generate_key()
        pki.write_key(self.help_desk_key, key)
        self._help_desk_certificate.write_bytes(authority.self_sign("help desk", key, "key_agreement", days=30 * 365))

    def use_share(self) -> None:
        """Put the files, pages and certificates in a directory that outlives a reinstallation of the station."""
        self.directory = self.station.directory / "share"
        self.directory.mkdir(mode=0o700)

    def hire(self, address: str | None = None) -> Employee:
        """Add a row with a new ID and name, and with a new address unless one is given."""
        number = len(self.employees) + 1
        first_name = _FIRST_NAMES[(number - 1) % len(_FIRST_NAMES)]
        employee = Employee(f"e{number:03}", [f"{first_name} {self.invent_word('Family')}"])
        employee.set_addresses(address or self.invent_address())
        self.employees[employee.id] = employee
        return employee

    def invent_word(self, prefix: str) -> str:
        """Return a word that nobody has used yet."""
        return f"{prefix}{next(self._numbers)}"

    def invent_address(self) -> str:
        """Return an address that nobody has had yet."""
        return f"{self.invent_word('box')}@example.com"

    def list_rows(self) -> list[Employee]:
        """Return the people on the list."""
        return [employee for employee in self.employees.values() if employee.is_listed]

    def list_waiting(self, kind: str) -> list[Path]:
        """Return what is in the directory ``files``, ``pages`` or ``certificates``."""
        return sorted((self.directory / kind).glob("[!.]*"))

    def take(self, employee: Employee | None = None, kinds: tuple[str, ...] = ("files", "pages")) -> int:
        """Move the files and pages of one person or everyone to the help desk, and return how many there were."""
        prefix = f"{employee.id}_" if employee else ""
        waiting = itertools.chain.from_iterable(map(self.list_waiting, kinds))
        paths = [path for path in waiting if path.name.startswith(prefix)]
        for path in paths:
            path.rename(self.taken / path.name)
        return len(paths)

    def build_variables(self) -> dict:
        """Return the station's variables for the playbook, after saving the spreadsheet if there is one."""
        rows = [_build_row(employee) for employee in self.list_rows()]
        variables: dict = {
            "keyops_people": self._save(rows) if self.is_spreadsheet else rows,
            "keyops_people_keys": [
                {"purpose": purpose, "algorithm": self.algorithms[purpose]} for purpose in self.purposes
            ],
        }
        if self.is_spreadsheet:
            variables["keyops_people_columns"] = dict(_EXPORT_HEADERS)
        if self.has_plaintext_pages:
            variables["keyops_people_plaintext_pages"] = True
        else:
            variables["keyops_people_passwords_to"] = str(self._help_desk_certificate)
        if self.directory != self._default_directory:
            variables["keyops_people_dir"] = str(self.directory)
        return variables

    def _save(self, rows: list[dict]) -> str:
        with self._spreadsheet.open("w", encoding="utf-8-sig", newline="") as file:
            writer = csv.DictWriter(file, ["id", "name", "email", "left", "former_owners"])
            writer.writerow({column: _EXPORT_HEADERS.get(column, column) for column in writer.fieldnames})
            writer.writerows(rows)
        return str(self._spreadsheet)


def accept_unrevocable(now: datetime.datetime) -> list[dict[str, str]]:
    """Return the entries of ``keyops_audit_accepted`` for another issuer whose certificates name no CRL."""
    expiry = str(now.date() + datetime.timedelta(days=300))
    entry = {"id": "people-without-revocation-source", "reason": "the CA publishes no CRL", "expires": expiry}
    return [{**entry, "place": purpose} for purpose in (ENCRYPTION, SIGNING)]


def _build_row(employee: Employee) -> dict[str, str]:
    return {
        "id": employee.id,
        "name": employee.names[-1],
        "email": ", ".join(employee.addresses),
        "left": employee.left.isoformat() if employee.left else "",
        "former_owners": ", ".join(employee.former_owners),
    }
