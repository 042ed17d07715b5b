# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of several people on one host are archived, requested and recovered separately."""

from __future__ import annotations

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.filter.requests_by_owner import requests_by_owner
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals.lost_key_requests import choose_owner

ALICE = "alice@example.com"
BOB = "bob@example.com"


@pytest.fixture
def station(scene):
    return scene.machine("station")


def add_key(scene, station, name, address, **item):
    """Generate, certify and archive a key, and return its ID."""
    key_id = scene.generate(station, f"{name}.key")
    certificate = station.folder / f"{name}.pem"
    extensions = ["keyUsage=critical,keyAgreement", "basicConstraints=CA:FALSE", f"subjectAltName=email:{address}"]
    arguments = ["req", "-x509", "-key", station.folder / f"{name}.key", "-subj", f"/CN={name}", "-out", certificate]
    for extension in extensions:
        arguments += ["-addext", extension]
    story.openssl(*arguments)
    scene.archive(station, f"{name}.key", item={"certificate": str(certificate), **item})
    return key_id


def request_all(scene, station, key_owner, **options):
    result = station.run("recovery_request", key_owner=key_owner, reason="left", **scene.requester(station), **options)
    return [row["key_id"] for row in result["results"]], result


def test_an_items_owner_gets_only_their_key_back(scene, station):
    alice = add_key(scene, station, "alice", ALICE, key_owner=ALICE)
    add_key(scene, station, "bob", BOB, key_owner=BOB)
    key_ids, result = request_all(scene, station, ALICE)
    assert key_ids == [alice]
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, result["request_id"], ALICE)
    assert scene.recover(station, result["request_id"], alice, "copy.key")["changed"]


def test_one_task_archives_for_several_owners_and_again_after_a_change(scene, station):
    for name in ("alice", "own"):
        scene.generate(station, f"{name}.key")
    items = [{"key": str(station.folder / "alice.key")}, {"key": str(station.folder / "own.key")}]

    def archive():
        result = station.run("key_archive", keys=items, key_owner="station", recovery_groups=scene.groups())
        return [row["changed"] for row in result["results"]]

    assert archive() == [True, True]
    items[0]["key_owner"] = ALICE
    assert archive() == [True, False]
    assert archive() == [False, False]
    assert len(request_all(scene, station, ALICE)[0]) == 1


def test_an_owner_with_a_trailing_space_is_refused(scene, station):
    with pytest.raises(OptionError, match="ends with a space"):
        add_key(scene, station, "alice", ALICE, key_owner=f"{ALICE} ")


def test_the_stations_keys_are_selected_by_address(scene, station):
    alice = add_key(scene, station, "alice", "Alice@Example.com")
    add_key(scene, station, "malice", f"m{ALICE}")
    assert request_all(scene, station, "station", email=ALICE)[0] == [alice]
    with pytest.raises(ObjectNotFound, match=f"did you mean {ALICE}"):
        request_all(scene, station, "station", email="alice@exmaple.com")
    with pytest.raises(OptionError, match="one or the other"):
        request_all(scene, station, "station", email=ALICE, keys=[{"key_id": alice}])


def test_a_request_for_an_address_points_to_the_stations_keys(scene, station):
    remedy = f"keyops_key_owner=station and keyops_request_email={ALICE}"
    add_key(scene, station, "old", ALICE)
    with pytest.raises(ObjectNotFound, match=remedy):
        request_all(scene, station, ALICE)
    new = add_key(scene, station, "new", ALICE, key_owner=ALICE)
    key_ids, result = request_all(scene, station, ALICE)
    assert key_ids == [new]
    assert remedy in " ".join(result["warnings"])


def test_the_remedy_of_a_hold_for_an_address_selects_only_its_keys(scene, station):
    key_ids = {add_key(scene, station, name, ALICE) for name in ("old", "new")}
    add_key(scene, station, "bob", BOB)
    with pytest.raises(ObjectNotFound) as raised:
        station.run("key_hold", key_owner=ALICE, reason="lawsuit")
    listed = str(raised.value).partition("keyops_decision_keys=")[2]
    result = station.run("key_hold", keys=listed, reason="lawsuit")
    assert {row["key_id"] for row in result["results"]} == key_ids


@pytest.mark.parametrize(
    ("default", "declared", "archived_for", "expected"),
    [
        ("station", None, {"station"}, "station"),
        ("station", ALICE, {"station", ALICE}, ALICE),
        ("station", ALICE, {"station"}, "station"),
        ("helpdesk", ALICE, {ALICE}, ALICE),
        ("gateway", ALICE, {"gateway", ALICE}, "gateway"),
    ],
)
def test_a_lost_key_is_requested_for_its_items_owner(default, declared, archived_for, expected):
    assert choose_owner("station", default, declared, archived_for) == expected


def test_each_owner_gets_one_request():
    lost = [
        {"key_id": "a", "key": "/a.key", "request_owner": ALICE},
        {"key_id": "b", "key": "/b.key", "request_owner": None},
    ]
    assert requests_by_owner(lost, [], "station", [], ["c"]) == [
        {"key_owner": "station", "items_to_request": [{"key_id": "b", "key": "/b.key"}, {"key_id": "c"}]},
        {"key_owner": ALICE, "items_to_request": [{"key_id": "a", "key": "/a.key"}]},
    ]
    assert requests_by_owner([], [], "station") == [{"key_owner": "station", "items_to_request": []}]
