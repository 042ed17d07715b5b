# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The list of people, as spreadsheets and directory services give it."""

from __future__ import annotations

import csv
import datetime
from pathlib import Path

import pytest
from key_files import list_encodings

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import staff_list
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.staff_list import Row, StaffList

ANNA = Row("007", "Anna Müller", ("anna@example.com",))
CELLS = {"id": "007", "name": "Anna Müller", "email": "anna@example.com"}
BEN = {"id": "8", "name": "Ben", "email": "ben@example.com"}


def read(tmp_path: Path, text: str, encoding: str = "utf-8", columns: dict | None = None) -> StaffList:
    (tmp_path / "staff.csv").write_bytes(text.encode(encoding))
    return staff_list.read(str(tmp_path / "staff.csv"), columns)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32-le"])
@pytest.mark.parametrize(
    "text",
    [
        "id,name,email\n007,Anna Müller,anna@example.com\n",
        'sep=;\r\nStaff\r\n\r\nID;Name;E-Mail\r\n;;\r\n="007";Anna\xa0 Müller ;Anna@Example.com\r\nID;Name;E-Mail\r\n',
        "Room\tEmployee ID\tFull name\tEmail address\n1\t007\tAnna Müller\tanna@example.com\t\nTotal\t\t\t\n",
        'id, name, Display name, email, left\n007, Anna Müller, x, "Müller, Anna <anna@example.com>"\n',
    ],
)
def test_every_form_gives_the_same_person(tmp_path: Path, text: str, encoding: str) -> None:
    staff = read(tmp_path, text, encoding)
    assert (staff.rows, staff.mistakes) == ([ANNA], [])
    assert not staff.advice


def build_list(name: str) -> str:
    """Return a list with this name in a used cell of the row 1, and in an unused cell of the row 2."""
    return f"id,name,email,manager\r\n1,{name},a@example.com,\r\n2,Ben,ben@example.com,{name}\r\n"


@pytest.mark.parametrize("mark", ["", "\ufeff"])
@pytest.mark.parametrize("encoding", list_encodings.UNICODE)
def test_unicode_needs_no_declaration(tmp_path: Path, encoding: str, mark: str) -> None:
    staff = read(tmp_path, mark + build_list("Łukasz Søren Ærø"), encoding)
    assert [row.name for row in staff.rows] == ["Łukasz Søren Ærø", "Ben"]


@pytest.mark.parametrize(("encoding", "name"), list_encodings.NAMES_IN_CODE_PAGES)
def test_a_code_page_is_a_mistake_of_its_rows_until_it_is_declared(tmp_path: Path, encoding: str, name: str) -> None:
    staff = read(tmp_path, build_list(name), encoding)
    (mistake,) = staff.mistakes
    assert ([row.id for row in staff.rows], mistake.person_id, staff.has_unreadable_id) == (["2"], "1", False)
    assert "CSV UTF-8, or set encoding in keyops_people_columns" in mistake.message

    staff = read(tmp_path, build_list(name), encoding, {"encoding": encoding})
    assert [row.name for row in staff.rows] == [name, "Ben"]


@pytest.mark.parametrize(("encoding", "names"), [("utf-8-sig", ["Łukasz"]), ("utf-16", ["Łukasz"]), ("utf-8", [])])
def test_an_outdated_declaration_garbles_no_name(tmp_path: Path, encoding: str, names: list[str]) -> None:
    staff = read(tmp_path, build_list("Łukasz"), encoding, {"encoding": "cp1250"})
    assert [row.name for row in staff.rows] == [*names, "Ben"]


@pytest.mark.parametrize("encoding", ["ANSI", "hex", "idna", "", None])
def test_an_unknown_encoding_is_refused(tmp_path: Path, encoding: object) -> None:
    with pytest.raises(OptionError, match=r"keyops_people_columns: encoding: .* is not a known encoding"):
        read(tmp_path, build_list("Anna"), columns={"encoding": encoding})


def test_ids_that_differ_in_unreadable_letters_are_no_duplicates(tmp_path: Path) -> None:
    staff = read(tmp_path, "id,name,email\nbø,A,a@example.com\nbå,B,b@example.com\n", "cp1252")
    assert staff.has_unreadable_id
    assert ["keep one row" in mistake.message for mistake in staff.mistakes] == [False, False]


def test_an_unreadable_domain_makes_no_outsider(tmp_path: Path) -> None:
    (tmp_path / "staff.csv").write_bytes("id,name,email\n1,A,a@ærø.example\n".encode("cp1252"))
    staff = staff_list.read(str(tmp_path / "staff.csv"), domains={"example.com"})
    assert (len(staff.mistakes), staff.outsiders) == (1, [])


def test_a_header_that_is_not_found_for_its_encoding_names_that_cause(tmp_path: Path) -> None:
    with pytest.raises(OptionError, match="not Unicode"):
        read(tmp_path, "id,Imię,email\n1,Anna,a@example.com\n", "cp1250", {"name": "Imię"})


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le"])
def test_unicode_that_its_first_letter_hides_is_refused_until_it_is_declared(tmp_path: Path, encoding: str) -> None:
    text = "Łódź\r\n" + build_list("Łukasz")
    with pytest.raises(OptionError, match="or set encoding"):
        read(tmp_path, text, encoding)
    assert read(tmp_path, text, encoding, {"encoding": encoding}).rows[0].name == "Łukasz"


@pytest.mark.parametrize("name", ["Сергій Шевченко", "Νίκος", "李明", "PÓŁTORAK", "E\u0301MILE"])
def test_no_name_in_utf8_is_taken_for_a_code_page(tmp_path: Path, name: str) -> None:
    assert not read(tmp_path, build_list(name)).mistakes


def test_a_long_cell_in_an_unused_column_is_ignored(tmp_path: Path) -> None:
    limit = csv.field_size_limit()
    staff = read(tmp_path, f"id,name,email,photo\n007,Anna Müller,anna@example.com,{'f' * (limit + 1)}\n")
    assert (staff.rows, staff.mistakes) == ([ANNA], [])
    assert csv.field_size_limit() == limit


def test_a_long_cell_in_a_used_column_concerns_only_its_row(tmp_path: Path) -> None:
    staff = read(tmp_path, f"id,name,email\n007,Anna Müller,anna@example.com\n8,{'B' * 200_000},ben@example.com\n")
    assert staff.rows == [ANNA]
    assert len(staff.mistakes) == 1


def test_a_relative_path_starts_at_the_working_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    read(tmp_path, "id,name,email\n007,Anna Müller,anna@example.com\n")
    monkeypatch.chdir(tmp_path)
    assert staff_list.read("staff.csv").rows == [ANNA]


def test_a_directory_service_gives_lists_dates_and_numbers() -> None:
    entry = {
        "employeeNumber": [7],
        "displayName": ["Anna Mu\u0308ller"],
        "mail": ["SMTP:A@example.com", "a@example.com; b@bücher.example"],
        "left": datetime.datetime(2024, 2, 1, 12, tzinfo=datetime.UTC),
        "former_owners": ["Müller, Anna"],
        "profile": "Legacy",
        "jpegPhoto": b"\xff",
    }
    staff = staff_list.read([entry, {}])
    addresses = ("a@example.com", "b@xn--bcher-kva.example")
    assert staff.rows == [Row("7", ANNA.name, addresses, datetime.date(2024, 2, 1), ("Müller, Anna",), "legacy")]
    assert "leading zeros" in staff.advice[0].cause


@pytest.mark.parametrize(("cell", "owners"), [("a, b", ("a", "b")), ("Doe, Jo; b", ("Doe, Jo", "b"))])
def test_a_semicolon_keeps_the_comma_in_a_former_owner(cell: str, owners: tuple[str, ...]) -> None:
    assert staff_list.read([{**CELLS, "former_owners": cell}]).rows[0].former_owners == owners


@pytest.mark.parametrize(
    "text",
    [
        "2024-01-31",
        "2024/1/31 0:00",
        "31.01.2024",
        "1/31/2024 12:00:00 AM",
        "31-Jan-2024",
        "January 31, 2024",
        "20240131000000.0Z",
        "2024-01-31T23:00:00+01:00",
    ],
)
def test_a_date_with_one_reading_is_accepted(text: str) -> None:
    assert staff_list.read([{"id": "1", "left": text}]).rows == [Row("1", "", (), datetime.date(2024, 1, 31))]


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        ({"left": "01/02/2999"}, "ambiguous; write 2999-01-02 or 2999-02-01"),
        ({"left": "01.02.2999"}, "ambiguous"),
        ({"left": "01.02.1900"}, "placeholder"),
        ({"left": "31/01/24"}, "YYYY-MM-DD"),
        ({"left": "2024-02-30"}, "YYYY-MM-DD"),
        ({"left": 45322}, "YYYY-MM-DD"),
        ({"left": "1900-01-05"}, "placeholder"),
        ({"left": True}, "give a date"),
        ({"left": "9999-12-31", "email": None}, "email: it is empty"),
        ({"id": "1.23E+5"}, "format the column as text"),
        ({"id": "417.0"}, "format the column as text"),
        ({"id": 1.5}, "put it in quotes"),
        ({"id": ""}, "id: it is empty"),
        ({"id": "a,b"}, "no comma"),
        ({"id": "a\u200b"}, "invisible"),
        ({"id": "a" * 65}, "at most 64 bytes"),
        ({"name": "#N/A"}, "spreadsheet's error"),
        ({"name": "Anna\nPassword: x"}, "control character"),
        ({"name": "Anna\u202e"}, "control character"),
        ({"name": "M\ufffdller"}, "cannot be read"),
        ({"name": "a" * 201}, "more than 200"),
        ({"name": ["Anna", "Ann"]}, "2 values"),
        ({"email": "müller@example.com"}, "only ASCII"),
        ({"email": "anna@example"}, "name@example.com"),
        ({"email": "anna@example.com " * 51}, "at most 50"),
        ({"E-Mail": "other@example.com"}, "email twice"),
        ({"former_owners": "a@example.com b@example.com"}, "semicolons"),
        ({"profile": "sales"}, "modern, windows, legacy"),
    ],
)
def test_a_mistake_holds_back_only_its_person(cells: dict, message: str) -> None:
    staff = staff_list.read([{**CELLS, **cells}, BEN])
    [mistake] = staff.mistakes
    assert message in mistake.message
    assert mistake.message.startswith("keyops_people, item 1")
    assert not {"\n", "\u202e"} & set(mistake.message)
    assert [row.id for row in staff.rows] == ["8"]


@pytest.mark.parametrize("cell", ["a@example.com <b@example.com>", "a@example.com, Anna <b@example.com>"])
def test_no_address_is_dropped_as_a_display_name(cell: str) -> None:
    assert staff_list.read([{**CELLS, "email": cell}]).rows[0].addresses == ("a@example.com", "b@example.com")


def test_all_mistakes_are_reported_with_their_lines(tmp_path: Path) -> None:
    lines = ["id,name,email,pay", "a1,A,a@example.com", "A1,B,b@example.com", "", "c,,c", "d,Doe, Jo,d@example.com,900"]
    staff = read(tmp_path, "\n".join([*lines, "e,E,e@example.com"]))
    assert [row.id for row in staff.rows] == ["e"]
    assert [mistake.person_id for mistake in staff.mistakes] == ["a1", "A1", "c", "d"]
    _first, twice, incomplete, shifted = (mistake.message for mistake in staff.mistakes)
    assert "it is in line 2, line 3" in twice
    assert "line 5" in incomplete and "name:" in incomplete and "email:" in incomplete
    assert "more cells" in shifted and "900" not in shifted


def test_departures_in_another_column_are_not_ignored_in_silence(tmp_path: Path) -> None:
    staff = read(tmp_path, "id,name,email,Leaving date\n1,A,a@example.com,2024-01-31\n")
    assert not staff.rows
    assert "{left: 'Leaving date'}" in staff.mistakes[0].message


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("id,name\n1,A\n", "no header"),
        ("id,name,email\n,,\n", "no people"),
        ("id,name,email,E-Mail\n", "email twice"),
        ('id,name,email\n1,"A,a@example.com\n2,B,b@example.com\n', "line 2 is not valid CSV"),
        ("PK\x03\x04", "workbook"),
        ("$ANSIBLE_VAULT;1.1", "ansible-vault"),
    ],
)
def test_an_unusable_file_is_refused_as_a_whole(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(OptionError, match=f"keyops_people: .*staff.csv: .*{message}"):
        read(tmp_path, text)


@pytest.mark.parametrize("source", [None, "", [], CELLS, "id,name,email\n1,A,a@example.com", "/missing.csv", "/"])
def test_anything_but_a_file_or_a_list_is_refused(source: object) -> None:
    with pytest.raises(OptionError, match="keyops_people"):
        staff_list.read(source)
