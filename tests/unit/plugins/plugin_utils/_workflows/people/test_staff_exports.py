# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Exports of directories and HR systems are read without editing them."""

from __future__ import annotations

import datetime
import re
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import (
    mail_domains,
    staff_dates,
    staff_list,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation import people_checks

MANUAL = Path(__file__).resolve().parents[6] / "docs/reference/people.md"
ANNA = {"id": "1", "name": "Anna", "email": "anna@example.com"}
EXPORTS = {
    "Export-Csv": (
        "\ufeff#TYPE Microsoft.ActiveDirectory.Management.ADUser\r\n"
        '"AccountExpirationDate","DistinguishedName","EmployeeID","Enabled","mail","Name","UserPrincipalName"\r\n'
        ',"CN=Anna Müller,DC=example","007","True","Anna@example.com","Anna Müller","am@corp.example"\r\n'
        '"1/31/2999 12:00:00 AM","CN=Ben Cole,DC=example","008","False",,"Ben Cole","bc@corp.example"\r\n'
    ),
    "Entra ID": (
        "userPrincipalName,displayName,surname,mail,givenName,id,userType,accountEnabled,state\r\n"
        "am@corp.example,Anna Müller,Müller,Anna@example.com,Anna,007,Member,True,\r\n"
        "bc@corp.example,Ben Cole,Cole,ben@example.com,Ben,008,Member,False,\r\n"
        "gus#EXT#@corp.example,Gus Hale,Hale,gus@partner.example,Gus,009,Guest,True,\r\n"
    ),
    "Google Workspace": (
        "First Name [Required],Last Name [Required],Email Address [Required],Password [Required],Status [READ ONLY],"
        "Last Sign In [READ ONLY],Recovery Email,Employee ID,New Status [UPLOAD ONLY]\n"
        "Anna,Müller,Anna@example.com,****,Active,2024/01/31 09:00:00,anna@home.example,007,\n"
        "Ben,Cole,ben@example.com,****,Suspended,Never logged in,,008,"
    ),
    "ldap_search": [
        {
            "dn": "CN=Anna Müller,DC=example",
            "employeeID": "007",
            "givenName": "Anna",
            "sn": "Müller",
            "mail": "anna@example.com",
            "proxyAddresses": ["X500:/o=First Organization/cn=Müller, Anna", "SMTP:Anna@example.com"],
            "accountExpires": "9223372036854775807",
            "userAccountControl": "66048",
        },
        {
            "dn": "CN=Ben,DC=example",
            "employeeID": "008",
            "sn": "Cole",
            "accountExpires": "0",
            "userAccountControl": "514",
        },
    ],
}


@pytest.fixture(name="read")
def list_reader(tmp_path):
    def read_list(content, columns=None, domains=()):
        if not isinstance(content, str):
            return staff_list.read(content, columns, domains)
        (tmp_path / "staff.csv").write_bytes(content.encode())
        return staff_list.read(str(tmp_path / "staff.csv"), columns, domains)

    return read_list


def find_mapping(text):
    return yaml.safe_load(re.search(r"\{.*\}", text)[0])


@pytest.mark.parametrize("source", EXPORTS)
def test_export_is_read_with_the_mapping_of_the_manual(read, source):
    [line] = re.findall(rf"^\|[^|]*{source}.*", MANUAL.read_text(encoding="utf-8"), re.MULTILINE)
    staff = read(EXPORTS[source], find_mapping(line), {"example.com"})
    assert (staff.mistakes, staff.advice, staff.has_departures) == ([], [], True)
    anna, ben = staff.rows
    assert anna == staff_list.Row("007", "Anna Müller", ("anna@example.com",))
    assert anna.written_addresses == ("Anna@example.com",)
    assert ben.left == times.now().date() - datetime.timedelta(days=1)


@pytest.mark.parametrize("source", ["Google Workspace", "ldap_search"])
def test_mappings_in_the_refusals_can_be_pasted(read, source):
    with pytest.raises(OptionError, match=r"no header for name.*Its headers are") as refusal:
        read(EXPORTS[source])
    staff = read(EXPORTS[source], find_mapping(str(refusal.value)))
    assert not any(row.left for row in staff.rows)
    [message] = [mistake.message for mistake in staff.mistakes if "is not mapped" in mistake.message]
    anna, ben = read(EXPORTS[source], find_mapping(message)).rows
    assert anna.name == "Anna Müller"
    assert ben.left


def test_refusal_quotes_no_row(read):
    with pytest.raises(OptionError, match="No line looks like a header"):
        read("1,Anna,anna@example.com,90000\n")


@pytest.mark.parametrize("is_file", [True, False])
@pytest.mark.parametrize(
    ("header", "column", "present", "marked"),
    [
        ("Enabled", "enabled", "True", "False"),
        ("Status", "enabled", "", "gesperrt"),
        ("userAccountControl", "enabled", "512", "514"),
        ("Suspended", "disabled", "no", "yes"),
        ("Last day of work", "left", "2999-01-01", "2001-01-01"),
    ],
)
def test_row_that_an_unmapped_column_marks_gets_no_keys_until_that_is_declined(
    read, is_file, header, column, present, marked
):
    source = [{**ANNA, "id": "1", header: present}, {**ANNA, "id": "2", header: marked}]
    if is_file:
        source = f"id,name,email,{header}\n1,Anna,anna@example.com,{present}\n2,Ben,ben@example.com,{marked}\n"
    staff = read(source)
    [mistake] = staff.mistakes
    assert ([row.id for row in staff.rows], mistake.person_id) == (["1"], "2")
    assert find_mapping(mistake.message) == {column: header}
    assert marked not in mistake.message

    declined = read(source, {column: []})
    assert (len(declined.rows), declined.mistakes, declined.advice) == (2, [], [])


def test_unmapped_status_holds_up_no_departure(read):
    [row] = read("id,name,email,left,Enabled\n1,Anna,anna@example.com,2001-01-01,False\n").rows
    assert row.left


def test_list_with_a_declined_status_shows_no_departures(read):
    assert not read("id,name,email,Enabled\n1,Anna,anna@example.com,\n", {"enabled": []}).has_departures


@pytest.mark.parametrize("column", ["left", "enabled", "disabled"])
def test_missing_mapped_column_lets_nobody_return(read, column):
    with pytest.raises(OptionError, match="mapped to Gone"):
        read("id,name,email,left\n1,Anna,anna@example.com,\n", {column: "Gone"})
    staff = read([ANNA], {column: "Gone"})
    assert not staff.has_departures
    assert "no item has Gone" in staff.advice[0].cause


@pytest.mark.parametrize(
    ("column", "cell", "has_left"),
    [("enabled", False, True), ("enabled", "On leave", False), ("disabled", ["TRUE"], True), ("disabled", None, False)],
)
def test_status_stands_for_a_departure(read, column, cell, has_left):
    assert bool(read([{**ANNA, "x": cell}], {column: "x"}).rows[0].left) == has_left


@pytest.mark.parametrize(
    ("column", "cell"), [("enabled", ""), ("enabled", "Fal"), ("enabled", "3"), ("upn", "CORP\\a")]
)
def test_cell_is_no_mistake_if_its_column_is_declined(read, column, cell):
    assert not read([{**ANNA, column: cell}], {column: []}).mistakes
    assert f"{column}:" in read([{**ANNA, column: cell}], {column: column}).mistakes[0].message


def test_address_can_also_be_the_upn(read):
    assert read([ANNA], {"upn": "email"}).rows[0].upn == "anna@example.com"


@pytest.mark.parametrize(
    "columns", ["id", {"EmployeeID": "id"}, {"id": []}, {"left": None}, {"id": ["a", "b"]}, {"date_order": "dmy"}]
)
def test_validation_names_an_invalid_mapping(columns):
    [mistake] = people_checks.check_list([ANNA], columns, []).mistakes
    assert "keyops_people_columns" in mistake


@pytest.mark.parametrize("separator", [";", ",", " ", "|", "\n"])
def test_proxy_addresses_give_the_main_address_first(read, separator):
    entries = [
        "X400:C=US;A= ;P=Org;S=Berg;",
        "smtp:b@example.com",
        "SIP:s@example.com",
        "c@example.com",
        "x500:/o=An Org/cn=Berg, Anna",
        "SMTP:a@example.com",
    ]
    [row] = read([{**ANNA, "email": separator.join(entries)}]).rows
    assert row.addresses == ("a@example.com", "b@example.com", "c@example.com")


@pytest.mark.parametrize(
    "cell", ["0000-00-00 00:00:00", "00.00.0000", 0, "-", "NULL", "Never", "1/1/1601 1:00 AM", "1900-01-01"]
)
def test_no_end_is_no_departure(read, cell):
    assert read([{**ANNA, "left": cell}]).rows[0].left is None


@pytest.mark.parametrize(
    ("cells", "date"),
    [
        (["01.04.2024", "31.03.2024"], "2024-04-01"),
        (["1/4/2024 12:00:00 AM", "3/31/2024 12:00:00 AM"], "2024-01-04"),
        (["1/4/2999", "3/31/2024", "31/3/2024"], None),
        (["1/4/2999", "31.03.2024"], None),
        (["1/4/2999", "3/3/2024"], None),
        (["133512192000000000"], "2024-01-31"),
    ],
)
def test_date_is_read_if_its_column_leaves_one_reading(read, cells, date):
    staff = read([{**ANNA, "id": str(number), "left": cell} for number, cell in enumerate(cells)])
    assert {row.id: str(row.left) for row in staff.rows}.get("0") == date


@pytest.mark.parametrize(
    ("end", "is_cut_off"), [("", True), (",b@example.co", True), (",b@example.co\n", False), (",b@example.com", False)]
)
def test_last_row_that_looks_cut_off_is_warned_of(read, end, is_cut_off):
    staff = read(f"id,name,email\n1,A,a@example.com\n2,B{end}")
    assert any("cut off" in warning.cause for warning in staff.advice) == is_cut_off


def test_a_long_name_is_warned_of(read):
    [warning] = read([{**ANNA, "name": "я" * 33}, {**ANNA, "id": "2", "name": "JOÃO Groß"}]).advice
    assert "not fit" in warning.cause
    assert "(id 1)" in warning.cause


def test_ambiguous_date_is_a_mistake_until_the_person_has_certainly_left():
    readings = staff_dates.parse("10/1/2024 12:00:00 AM", ())
    later = datetime.date(2024, 10, 1)
    with pytest.raises(OptionError, match="date_order"):
        staff_dates.select_last_day(readings, is_gone=False, today=later)
    assert staff_dates.select_last_day(readings, is_gone=True, today=later) == datetime.date(2024, 9, 30)
    assert staff_dates.select_last_day(readings, is_gone=False, today=datetime.date(2024, 10, 2)) == later


@pytest.mark.parametrize(
    ("order", "other", "date"),
    [("day_first", "", "2999-04-01"), ("month_first", "", "2999-01-04"), ("month_first", "31/3/2999", None)],
)
def test_declared_order_applies_unless_the_column_contradicts_it(read, order, other, date):
    staff = read([{**ANNA, "left": "1/4/2999"}, {**ANNA, "id": "2", "left": other}], {"date_order": order})
    assert {row.id: str(row.left) for row in staff.rows}.get("1") == date


def test_addresses_in_other_domains_are_left_out(read):
    cell = "SMTP:a@sub.example.com; ä@home.example; A@EXAMPLE.com; a@bücher.example"
    [row] = read([{**ANNA, "email": cell}], domains=mail_domains.read("Example.com, Bücher.example")).rows
    assert row.addresses == ("a@example.com", "a@xn--bcher-kva.example")
    assert row.outside_addresses == ("a@sub.example.com", "ä@home.example")


@pytest.mark.parametrize(
    ("cells", "kind"),
    [
        ({}, "outsiders"),
        ({"email": ""}, "outsiders"),
        ({"id": "", "left": "2020-01-31"}, "outsiders"),
        ({"left": "2020-01-31"}, "rows"),
        ({"left": "last week"}, "mistakes"),
        ({"email": "no address"}, "mistakes"),
    ],
)
def test_row_without_an_own_address_is_left_out_unless_it_may_be_a_departure(read, cells, kind):
    staff = read([{**ANNA, **cells}], domains={"example.org"})
    assert [name for name in ("outsiders", "rows", "mistakes") if getattr(staff, name)] == [kind]


@pytest.mark.parametrize("domains", [True, [None], ["@example.com"], ["*.example.com"], ["example"]])
def test_validation_names_invalid_domains(domains):
    [mistake] = people_checks.check_list([ANNA], None, [], domains).mistakes
    assert "keyops_people_domains" in mistake
