# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The names and the table that say where each file goes."""

import csv
import io
from dataclasses import replace

import pytest
from key_files.people_station import Station

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.person import Cause, Delivery, Person, Stage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._people import file_names, waiting_table

ANNA = Person("007", "Anna", ("anna_berg@example.com",))
READY = Delivery(1, Cause.JOINED, Stage.READY, "station", "t", "2030-01-01", "", page="/p", waiting=("/a", "/b", "/p"))


@pytest.mark.parametrize(
    ("address", "part"),
    [("a.b+c@x.org", "a.b+c@x.org"), ("a_b@x.org", ""), ("o'd@x.org", ""), ("a" * 59 + "@x.com", "")],
)
def test_name_has_the_exact_address_or_none(address, part):
    assert file_names.name_delivery(ANNA, replace(READY, addresses=(address,))) == f"007_{part}_20300101-1"


def test_altered_id_is_no_address_and_still_identifies_the_person():
    person = Person("anna_berg@example.com")
    names = {"file": file_names.name_delivery(person, READY), "book": file_names.name_certificate(person, "mail")}
    assert "@" not in names["file"]
    assert file_names.group_by_person(names, [person]) == {person.id: {"file", "book"}}


def test_table_has_only_what_can_be_taken():
    changes = [{}, {"waiting": ("/p",)}, {"waiting": ()}, {"is_withdrawn": True}, {"stage": Stage.WRITTEN}]
    rows = waiting_table.list_rows((ANNA, replace(READY, **change)) for change in changes)
    assert [(row["files"], row["page"]) for row in rows] == [(["/a", "/b"], "/p"), ([], "/p")]


def test_cells_stay_text():
    rows = waiting_table.list_rows([(replace(ANNA, name="=1+1;@A1"), READY)])
    _header, cells = csv.reader(io.StringIO(waiting_table.format_csv(rows)))
    assert cells == ['="007"', "'=1+1;'@A1", "anna_berg@example.com", "/a\n/b", "/p"]


def test_table_has_the_readers_of_the_files(tmp_path):
    station = Station(tmp_path)
    table = station.directory / "waiting.json"
    assert station.change(start=["a"], tables={table.name: "[]", "../other": ""}) == {"../other": "StateError"}
    assert table.stat().st_mode & 0o777 == 0o600

    (station.directory / "files").chmod(0o2770)
    assert station.inspect()["tables"] == {table.name: ""}
    assert station.change(tables={table.name: "[]"}) == {}
    assert table.stat().st_mode & 0o777 == 0o640
    assert station.inspect()["tables"][table.name]
