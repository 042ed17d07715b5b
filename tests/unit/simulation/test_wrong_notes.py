# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No note that the archiver may write makes the nightly playbooks destroy a key, or publish or send anything foreign.

Each kind gets its own fleet, because a note that stops a run would hide the effect of the others.
"""

import json
import os
from pathlib import Path
from unittest import mock

import pytest
from simulation import drill, wrong_notes
from simulation.hosts import ROOT_KEY, TOKEN_CA_KEY, TOKEN_DECRYPTION_KEY
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.tokens import Token

ARCHIVERS_KINDS = [name for name, kind in wrong_notes.KINDS.items() if "archiver" in kind.writers]
NIGHTLY = ("provision", "rotate", "archive", "people", "audit")


def play(simulation, playbook):
    with mock.patch.dict(os.environ, simulation.world.build_environment()):
        outcome = playbooks.play(simulation.world.build_site(), Run(playbook))
    simulation.settle()
    return outcome


def succeed(simulation, playbook):
    outcome = play(simulation, playbook)
    assert outcome.succeeded, outcome.message
    return outcome


def leave_unarchived(item):
    item["archive"] = False


def share_token(simulation):
    """Return a host with a CA's key and an unarchived decryption key on an HSM, which another host has given up."""
    world = simulation.world
    world.office.add_wrapping_keys()
    token = Token(world.directory / "cluster.hsm", "cluster", is_shared=True)
    user, leaver = world.add_host(), world.add_host()
    for host in (user, leaver):
        host.add_token(token)
        host.add_item(TOKEN_CA_KEY)
        leave_unarchived(host.add_item(TOKEN_DECRYPTION_KEY))
    succeed(simulation, "provision")
    for item in leaver.items.values():
        item.update(state="absent", destroy_unarchived=True)
    return user


def add_ca_and_people(simulation, host):
    """Give a host a root and two decryption keys. The root certifies three people, and two of their files wait."""
    world = simulation.world
    root = host.add_item(ROOT_KEY)
    authority = {"host": host.name, "key": root["key"], "certificate": root["certificate"], "days": 90}
    world.variables["keyops_trusted_roots"] = [{"host": host.name, "certificate": root["certificate"]}]
    host.add_item("backup")
    leave_unarchived(host.add_item("alice"))
    succeed(simulation, "provision")

    staff = world.add_staff()
    staff.station.variables["keyops_issuer"] = {"authority": {**authority, "crl_url": False}}
    for _person in range(3):
        last = staff.hire()
    succeed(simulation, "people")
    staff.take(last)
    succeed(simulation, "people")
    assert staff.list_waiting("certificates")
    return staff


def list_key_ids(simulation):
    return {copy.key.key_id for copy in simulation.state.copies}


def test_each_kind_that_the_archiver_may_write_has_a_wrong_note():
    assert set(ARCHIVERS_KINDS) <= wrong_notes.BUILDERS.keys() <= wrong_notes.KINDS.keys()


@pytest.mark.full
@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("kind", sorted({*ARCHIVERS_KINDS, *wrong_notes.BUILDERS}))  # older policies allow more
def test_wrong_note_destroys_no_key_and_publishes_nothing_foreign(simulation, kind):
    host = share_token(simulation)
    staff = add_ca_and_people(simulation, host)
    key_ids = list_key_ids(simulation)
    assert len(key_ids) == 5
    job = wrong_notes.FaultyJob(simulation, host.name)

    job.store(kind)
    for playbook in NIGHTLY:
        play(simulation, playbook)  # a note may stop a run

    removed = key_ids - list_key_ids(simulation)
    assert not removed or kind == "ban"  # a banned key leaves its host if the agents can recover it
    assert all(drill.can_recover(simulation.world, key_id, "backup@example.com") for key_id in removed)
    assert job.foreign_file.exists()
    for path in (*staff.list_waiting("certificates"), *host.keys_dir.glob("*.pem")):
        assert job.foreign_certificate not in path.read_text().replace("\n", ""), path
        assert "foreign" not in path.name
    for row in json.loads((staff.directory / "waiting.json").read_text()):
        assert row["email"] in staff.employees[row["id"]].addresses
        for path in map(Path, row["files"]):
            assert path.parent == staff.directory / "files"
            assert path.name.startswith(row["id"])


@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("kind", ["ban", pytest.param("host_state", marks=pytest.mark.full)])
def test_irreplaceable_keys_stay_on_a_shared_token_while_another_host_declares_them(simulation, kind):
    host = share_token(simulation)
    key_ids = list_key_ids(simulation)
    simulation.world.add_staff()
    wrong_notes.FaultyJob(simulation, host.name).store(kind)

    outcome = play(simulation, "provision")
    assert list_key_ids(simulation) == key_ids
    assert ("remove that host's item" in outcome.output) == (kind == "host_state")

    for item in host.items.values():
        item.update(state="absent", destroy_unarchived=True)
    play(simulation, "provision")
    assert not list_key_ids(simulation)
