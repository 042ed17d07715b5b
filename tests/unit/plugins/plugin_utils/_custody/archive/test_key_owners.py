# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of several people on one host are archived, requested and recovered separately."""

from __future__ import annotations

import pytest
from plays import host_side, problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals.lost_key_requests import choose_owner
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import key_history
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration.requested_keys import (
    group_by_owner,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    freezes,
    notes,
    person_names,
    person_notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import Person
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

ALICE = "alice@example.com"
MAIDEN = "alice.maiden@example.com"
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
    host_side.openssl(*arguments)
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
    assert request_all(scene, station, ALICE)[0] == [new]

    station.run("recovery_request", key_owner="station", reason="an earlier case", **scene.requester(station))
    run = problem_ends.call(lambda: request_all(scene, station, ALICE))
    problem_ends.check(
        "request-is-incomplete", run, remedy, lambda _problem: request_all(scene, station, "station", email=ALICE)
    )


def test_a_request_fails_for_a_frozen_key_until_it_is_unfrozen(scene, station):
    frozen, other = (add_key(scene, station, name, ALICE, key_owner=ALICE) for name in ("old", "new"))
    vault = open_scene_vault(scene)
    freezes.freeze(vault, frozen, "it signed")
    assert request_all(scene, station, ALICE)[0] == [other]

    def unfreeze(_problem):
        freeze_id = freeze_standing.find_frozen(vault, [frozen])[frozen].freeze_id
        for agent in scene.agents[:2]:
            agent.lift(scene.vault_path, frozen, freeze_id)

    run = problem_ends.call(lambda: request_all(scene, station, ALICE))
    problem_ends.check("frozen-key-not-requested", run, f"keyops_unfreeze={frozen}", unfreeze)


def test_a_request_without_letters_is_stored_and_fails_until_they_are_written(scene, station):
    add_key(scene, station, "alice", ALICE, key_owner=ALICE)
    directory = station.folder / "letters"
    directory.mkdir(mode=0o700)
    (directory / "outbox").write_text("not a directory")
    options = {"letters": True, "letters_dir": str(directory)}

    def write_letters(_problem):
        (directory / "outbox").unlink()
        station.run("recovery_agents", recovery_groups=scene.groups(), letters_dir=str(directory))
        assert list(directory.glob("outbox/*approve*"))

    run = problem_ends.call(lambda: request_all(scene, station, ALICE, **options))
    problem_ends.check("letters-not-written", run, "run the playbook agents", write_letters)


def test_the_remedy_of_a_hold_for_an_address_selects_only_its_keys(scene, station):
    key_ids = {add_key(scene, station, name, ALICE) for name in ("old", "new")}
    add_key(scene, station, "bob", BOB)
    with pytest.raises(ObjectNotFound) as raised:
        station.run("key_hold", key_owner=ALICE, reason="lawsuit")
    listed = str(raised.value).partition("keyops_decision_keys=")[2]
    result = station.run("key_hold", keys=listed, reason="lawsuit")
    assert {row["key_id"] for row in result["results"]} == key_ids


def open_scene_vault(scene):
    return open_vault({"path": str(scene.vault_path)}, False)


def list_person(scene, person_id, *addresses, **facts):
    """Store a new state of a person, as the playbook people does."""
    vault = open_scene_vault(scene)
    known = person_notes.read_all(vault)[0].get(person_id.lower())
    person_notes.add(vault, [Person(person_id, addresses=addresses, revision=known.revision if known else 0, **facts)])


def hold(station, key_owner):
    result = station.run("key_hold", key_owner=key_owner, reason="lawsuit")
    return {row["key_id"] for row in result["results"]}, " ".join(result.get("warnings", []))


def test_keys_with_the_owners_other_address_are_named_with_a_remedy(scene, station):
    old = add_key(scene, station, "old", MAIDEN, key_owner=MAIDEN)
    new = add_key(scene, station, "new", f"{ALICE},email:{MAIDEN}", key_owner=ALICE)

    assert request_all(scene, station, ALICE)[0] == [new]
    problem_ends.check(
        "request-is-incomplete",
        problem_ends.call(lambda: request_all(scene, station, ALICE)),
        f"-e keyops_key_owner={MAIDEN} -e keyops_request_email={MAIDEN}",
        lambda _problem: request_all(scene, station, MAIDEN, email=MAIDEN),
    )
    assert hold(station, ALICE)[0] == {new}
    problem_ends.check(
        "hold-is-incomplete",
        problem_ends.call(lambda: hold(station, ALICE)),
        f"keyops_decision_keys={old}",
        lambda _problem: station.run("key_hold", keys=[old], reason="lawsuit"),
    )


def test_an_address_that_only_one_person_has_had_means_their_id(scene, station):
    key_id = add_key(scene, station, "alice", ALICE, key_owner="E1")
    list_person(scene, "E1", ALICE, former_addresses=(MAIDEN,))

    assert hold(station, MAIDEN.upper()) == ({key_id}, "")
    key_ids, result = request_all(scene, station, ALICE)
    assert (key_ids, result["key_owner"]) == ([key_id], "E1")
    assert request_all(scene, station, ALICE, keys=[{"key_id": key_id}])[1]["key_owner"] == "E1"
    info = station.run("key_archive_info", key_owner=MAIDEN)
    assert ([row["key_id"] for row in info["results"]], info["key_owner"]) == ([key_id], "E1")
    status = station.run("archive_status", find=MAIDEN, recovery_groups=scene.groups())
    assert [row["key_id"] for row in status["results"]] == [key_id]


def test_an_address_that_has_passed_on_selects_nobody_and_takes_no_key_with_it(scene, station):
    first = add_key(scene, station, "first", ALICE, key_owner="E1")
    add_key(scene, station, "second", ALICE, key_owner="E2")
    people = [Person("E1", former_addresses=(ALICE,)), Person("E2", addresses=(ALICE,))]
    person_notes.add(open_scene_vault(scene), people)

    with pytest.raises(OptionError, match="IDs 'E1', 'E2'"):
        hold(station, ALICE)
    with pytest.raises(OptionError, match="IDs 'E1', 'E2'"):
        request_all(scene, station, ALICE)
    assert hold(station, "E1") == ({first}, "")
    status = station.run("archive_status", find=ALICE, recovery_groups=scene.groups())
    assert len(status["results"]) == 2 and "IDs 'E1', 'E2'" in status["warnings"][0]


def test_an_address_with_a_damaged_note_selects_nobody(scene, station):
    key_id = add_key(scene, station, "alice", ALICE, key_owner="E1")
    list_person(scene, "E1", ALICE)
    open_scene_vault(scene).create({paths.person_name(notes.hash_host(ALICE), 2): b"damaged"})

    with pytest.raises(OptionError, match="damaged"):
        hold(station, ALICE)
    assert hold(station, "E1")[0] == {key_id}


def test_an_address_that_owns_keys_keeps_its_meaning_and_the_id_is_named(scene, station, reported):
    imported = add_key(scene, station, "old", ALICE, key_owner=ALICE)
    new = add_key(scene, station, "new", ALICE, key_owner="E1")
    list_person(scene, "E1", ALICE)

    held, warning = hold(station, ALICE)
    assert held == {imported} and "the ID 'E1'" in warning
    assert station.run("key_hold", key_owner="E1", reason="another lawsuit")["results"][0]["key_id"] == new
    assert imported in reported[-1].remedy.text


def test_a_history_includes_the_former_owners_until_the_list_is_corrected(scene, station):
    imported = add_key(scene, station, "old", MAIDEN, key_owner="Maiden")
    new = add_key(scene, station, "new", ALICE, key_owner="E1")
    list_person(scene, "E1", ALICE, former_owners=("maiden",))

    assert hold(station, ALICE) == ({imported, new}, "")
    assert request_all(scene, station, ALICE)[0] == [new]
    as_in_role = problem_ends.call(lambda: request_all(scene, station, ALICE, _requested_owners=["E1", "Maiden"]))
    assert as_in_role({}).succeeded
    problem_ends.check(
        "request-is-incomplete",
        problem_ends.call(lambda: request_all(scene, station, ALICE)),
        "-e keyops_key_owner=Maiden",
        lambda _problem: request_all(scene, station, "Maiden"),
    )
    planned = station.run("lost_key_info", keys=[], key_owner="E1", selection={"all": True})
    assert planned["requests_to_create"] == [{"key_owner": "E1"}, {"key_owner": "Maiden"}]

    list_person(scene, "E1", ALICE)
    assert hold(station, ALICE) == ({new}, "")


@pytest.mark.parametrize("other", [Person("shared"), Person("E2", former_owners=("shared",))], ids=["ID", "former"])
def test_a_former_owner_that_another_person_has_too_is_a_problem(scene, station, other):
    add_key(scene, station, "old", BOB, key_owner="shared")
    new = add_key(scene, station, "new", ALICE, key_owner="E1")
    person_notes.add(open_scene_vault(scene), [Person("E1", former_owners=("shared",)), other])

    assert hold(station, "E1")[0] == {new}
    run = problem_ends.call(lambda: hold(station, "E1"))
    problem_ends.check("former-owner-of-two-people", run, "former_owners", lambda _problem: list_person(scene, "E1"))


def test_a_person_leaves_by_address_with_their_former_owners_and_returns(scene, station):
    own = add_key(scene, station, "own", ALICE, key_owner="E1")
    former = add_key(scene, station, "former", BOB, key_owner="maiden")
    unclaimed = add_key(scene, station, "unclaimed", MAIDEN, key_owner="somebody")
    list_person(scene, "E1", ALICE, MAIDEN, former_owners=("maiden",))
    vault = open_scene_vault(scene)

    result = station.run("key_compromise", departed_owner=ALICE, reason="left")

    assert standing.find_departed_keys(vault, [own, former, unclaimed]) == {own, former}
    assert standing.find_departed_owners(vault, ["E1", ALICE, "maiden"]) == {"e1"}
    assert any("somebody: serial" in line for line in result["lines"])
    assert not station.run("key_compromise", departed_owner="e1", reason="left")["changed"]
    assert station.run("key_compromise", departed_owner=ALICE, reason="back", returned=True)["changed"]
    assert not standing.find_departed_keys(vault, [own, former])


def test_a_hold_and_a_departure_by_a_former_owner_cover_the_person(scene, station):
    imported = add_key(scene, station, "old", ALICE, key_owner=ALICE)
    new = add_key(scene, station, "new", ALICE, key_owner="E1")
    list_person(scene, "E1", ALICE, former_owners=(ALICE,))
    vault = open_scene_vault(scene)

    assert hold(station, ALICE) == ({imported, new}, "")
    for_decisions = key_history.read_selected_keys(vault, None, ALICE)
    assert set(for_decisions) == {imported}
    station.run("key_compromise", departed_owner=ALICE, reason="left")
    assert standing.find_departed_keys(vault, [imported, new]) == {imported, new}
    assert standing.find_departed_owners(vault, ["E1", ALICE]) == {"e1"}
    station.run("key_compromise", departed_owner=ALICE, reason="back", returned=True)
    assert not standing.find_departed_keys(vault, [imported, new])


def test_a_former_owner_whose_address_has_passed_on_means_neither_person(scene, station):
    imported = add_key(scene, station, "old", ALICE, key_owner=ALICE)
    list_person(scene, "E1", MAIDEN, former_owners=(ALICE,))
    list_person(scene, "E2", ALICE)

    held, warning = hold(station, ALICE)
    assert held == {imported} and "'E1', 'E2'" in warning
    station.run("key_compromise", departed_owner=ALICE, reason="left")
    assert not standing.find_departed_owners(open_scene_vault(scene), ["E1", "E2"])


def test_a_departure_from_before_the_list_can_still_be_cancelled(scene, station):
    add_key(scene, station, "old", ALICE, key_owner=ALICE)
    station.run("key_compromise", departed_owner=ALICE, reason="left")
    list_person(scene, "E1", ALICE, former_owners=(ALICE,))

    assert station.run("key_compromise", departed_owner=ALICE, reason="back", returned=True)["changed"]


def test_the_index_grows_only_with_new_names(scene, station):
    add_key(scene, station, "alice", ALICE, key_owner="E1")
    vault = open_scene_vault(scene)
    list_person(scene, "E1", ALICE)
    before = list(vault.list("freezes/name/"))
    list_person(scene, "E1", ALICE, name="Alice")

    assert list(vault.list("freezes/name/")) == before
    assert [person.id for person in person_names.find(vault, [ALICE])[ALICE].people] == ["E1"]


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
    assert group_by_owner(lost, "station", [], ["c"]) == {
        "station": [{"key_id": "b", "key": "/b.key"}, {"key_id": "c"}],
        ALICE: [{"key_id": "a", "key": "/a.key"}],
    }
    assert group_by_owner([], "station", [], []) == {"station": []}
