# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The names and the table that say where each file goes."""

import csv
import io
from dataclasses import replace

import pytest
from key_files.people_station import Station

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.people.layout import Layout
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import (
    Cause,
    Delivery,
    Person,
    Stage,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import file_names, waiting_table
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.staff_list import Row

ANNA = Person("007", "Anna", ("anna_berg@example.com",))
ROW = Row(ANNA.id, ANNA.name, ANNA.addresses)
FILES = ["/files/a", "/files/b"]
PAGE = "/pages/p"
READY = Delivery(1, Cause.JOINED, Stage.READY, "station", "t", "2030-01-01", "", page=PAGE, waiting=(*FILES, PAGE))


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
    changes = [{}, {"waiting": (PAGE,)}, {"waiting": ()}, {"is_withdrawn": True}, {"stage": Stage.WRITTEN}]
    deliveries = [(ANNA, replace(READY, **change)) for change in changes]
    rows = waiting_table.list_rows(deliveries, {ANNA.id: ROW}, "/", {})
    assert [(row["files"], row["page"]) for row in rows] == [(FILES, PAGE), ([], PAGE)]


def test_address_is_the_lists(reported):
    deliveries = [(replace(ANNA, written_addresses=("other@example.net",)), READY), (Person("unlisted"), READY)]
    (row,) = waiting_table.list_rows(deliveries, {ANNA.id: ROW}, "/", {})
    assert row["email"] == ROW.addresses[0]
    (message,) = reported
    assert message.cause.endswith("unlisted")


@pytest.mark.parametrize("path", ["/other/files/a", "/files/../a", "/pages/q"])
def test_file_outside_its_directory_is_left_out(path, reported):
    rows = waiting_table.list_rows([(ANNA, replace(READY, waiting=(path,)))], {ANNA.id: ROW}, "/", {})
    assert not rows
    (message,) = reported
    assert path in message.cause


@pytest.mark.parametrize(
    ("target", "is_listed"), [("people/files", True), ("people/pages", False), ("elsewhere/files", False)]
)
def test_file_is_listed_without_its_link_and_only_if_that_leads_to_the_files(tmp_path, target, is_listed, reported):
    layout = Layout.from_options(str(tmp_path), None)
    layout.create()
    (tmp_path / "elsewhere/files").mkdir(parents=True)
    (tmp_path / "link").symlink_to(target)
    delivery = replace(READY, waiting=(str(tmp_path / "link/a"),))
    aliases = layout.find_aliases(delivery.waiting)

    rows = waiting_table.list_rows([(ANNA, delivery)], {ANNA.id: ROW}, layout.directory, aliases)

    assert [row["files"] for row in rows] == ([[str(tmp_path / "people/files/a")]] if is_listed else [])
    assert bool(reported) != is_listed


def test_cells_stay_text():
    rows = waiting_table.list_rows([(ANNA, READY)], {ANNA.id: replace(ROW, name="=1+1;@A1")}, "/", {})
    _header, cells = csv.reader(io.StringIO(waiting_table.format_csv(rows)))
    assert cells == ['="007"', "'=1+1;'@A1", "anna_berg@example.com", "/files/a\n/files/b", PAGE]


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
