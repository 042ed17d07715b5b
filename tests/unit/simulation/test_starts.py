# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each prepared state is what its name claims, and a history that starts from one can be reproduced."""

import random

import pytest
from simulation import history, pki, starts
from simulation.checks import mesh_views, serving
from simulation.choices import Choices
from simulation.player.runs import Run
from simulation.steps import STEPS
from simulation.vault_reader import VaultContents


def _prepare(simulation, start):
    history.prepare(simulation, start, random.Random(start.name), history.Result())


def _find_key(simulation, host_name, item_name, suffix=""):
    item = simulation.world.find_host(host_name).items[item_name]
    key = simulation.state.find_key(item["key"] + suffix)
    assert key is not None, [copy.path for copy in simulation.state.copies]
    return key


def test_shared_keys_are_provisioned_on_both_hosts(simulation):
    _prepare(simulation, starts.SHARED_KEY)

    assert simulation.last.is_success_of("provision")
    for name in ("mail", "www"):
        assert _find_key(simulation, "host1", name) is _find_key(simulation, "host2", name)


def test_the_private_ca_has_certified_the_people(simulation):
    _prepare(simulation, starts.PEOPLE_WITH_PRIVATE_CA)

    assert simulation.last.is_success_of("people")
    assert len(simulation.ledger.people_chains) == 4
    for chain in simulation.ledger.people_chains.values():
        assert mesh_views.find_error(simulation.last, simulation.state, simulation.world.mesh.members[0], chain) is None


def test_lost_quorum_cannot_decrypt_an_archived_key(simulation):
    _prepare(simulation, starts.LOST_QUORUM)

    office = simulation.world.office
    remaining = [agent for agent in office.agents.values() if agent.has_keys]
    key = _find_key(simulation, "host2", "mail")
    assert office.list_current() == remaining
    assert simulation.state.vault.can_open(key.key_id, office.agents.values())
    assert not simulation.state.vault.can_open(key.key_id, remaining)


def test_pending_rotation_has_certified_successors_and_a_failed_service(simulation):
    _prepare(simulation, starts.PENDING_ROTATION)

    assert simulation.world.find_host("host2").manager.read("gateway").state == "failed"
    for host_name, item_name in (("host1", "www"), ("host2", "smtp")):
        successor = _find_key(simulation, host_name, item_name, ".next")
        assert successor.certificates
        assert successor is not _find_key(simulation, host_name, item_name)


def test_lost_archive_leaves_a_receipt_for_a_key_that_the_vault_lacks(simulation):
    _prepare(simulation, starts.LOST_ARCHIVE)

    key = _find_key(simulation, "host2", "mail")
    disk = simulation.world.find_host("host2").disk
    assert simulation.last.is_success_of("merge")
    assert key.has_messages
    assert any(disk.glob(f"state/receipts/{key.key_id}*"))
    assert not simulation.state.vault.is_archived(key.key_id)


@pytest.mark.full
def test_the_old_backup_lacks_a_ban_and_the_archive_of_a_shared_key(simulation):
    _prepare(simulation, starts.OLD_BACKUP)

    backup = VaultContents(simulation.notes["backups"][-1].path)
    key = _find_key(simulation, "host2", "mail")
    assert key is _find_key(simulation, "host1", "mail")
    for prefix in ("freezes/ban/", f"records/{key.key_id}/"):
        assert simulation.state.vault.has(prefix) and not backup.has(prefix)


@pytest.mark.needs("softhsm2")
def test_keys_on_a_token_are_certified_by_a_ca_on_another(simulation):
    _prepare(simulation, starts.TOKENS)

    signing = _find_key(simulation, "host1", "hsm-tls")
    decrypting = _find_key(simulation, "host1", "hsm-mail")
    assert not simulation.world.authority.key_path.exists()
    assert signing.is_from_token and signing.certificates
    assert decrypting.is_from_token and decrypting.certificates
    assert simulation.state.vault.can_open(decrypting.key_id, simulation.world.office.list_current())


@pytest.mark.needs("softhsm2")
def test_both_hosts_serve_the_only_keys_of_a_shared_hsm(simulation):
    _prepare(simulation, starts.SHARED_HSM)

    private_keys = [found for found in simulation.world.shared_token.read_objects() if found.private_key]
    assert simulation.last.is_success_of("provision")
    assert [key.label for key in private_keys] == ["hsm-mail", "hsm-tls"]
    for host in simulation.world.hosts:
        for key in private_keys:
            assert pki.compute_key_id(serving.read_served_chain(host, key.label)[0].public_key()) == key.key_id


def test_the_escrow_agency_can_decrypt_its_deposit(simulation):
    _prepare(simulation, starts.ESCROW)

    office = simulation.world.office
    (deposit,) = simulation.state.deposits.values()
    key = _find_key(simulation, "host2", "mail")
    assert deposit.can_open(key.key_id, [office.agents[name] for name in office.escrow_members])
    assert simulation.world.policy.list_enforced()


@pytest.mark.full
@pytest.mark.parametrize(
    ("start", "name"),
    [(starts.FILE_CAS, "root"), pytest.param(starts.TOKEN_CAS, "hsm-ca", marks=pytest.mark.needs("softhsm2"))],
)
def test_each_host_has_a_ca_of_its_own(simulation, start, name):
    _prepare(simulation, start)

    first, second = (_find_key(simulation, host, name) for host in ("host1", "host2"))
    assert simulation.last.is_success_of("provision")
    assert first is not second
    assert first.is_ca and second.is_ca


@pytest.mark.full
@pytest.mark.needs("softhsm2")
def test_an_unextractable_key_is_archived_through_memory(simulation):
    _prepare(simulation, starts.THROUGH_MEMORY)

    key = _find_key(simulation, "host1", "hsm-mail")
    assert key.certificates
    assert not any("extractable" in found.flags for found in simulation.world.find_host("host1").token.read_objects())
    assert simulation.state.vault.can_open(key.key_id, simulation.world.office.list_current())


@pytest.mark.full
@pytest.mark.parametrize(("start", "root"), [(starts.PRIVATE_CA, "on"), (starts.OFFLINE_ROOT, "off")])
def test_the_members_of_a_private_ca_accept_each_other(simulation, start, root):
    _prepare(simulation, start)

    assert simulation.run(Run("rotate")).succeeded
    assert simulation.counts[f"mesh: OpenSSL accepts a peer while the root is {root}"] >= 2


def test_certificates_of_another_ca_are_served_beside_a_data_key(simulation):
    _prepare(simulation, starts.ANOTHER_CA)

    world = simulation.world
    for host_name, item_name in (("host1", "legacy"), ("host2", "api")):
        leaf, _issuer = serving.read_served_chain(world.find_host(host_name), item_name)
        assert pki.is_issued_by(leaf, world.public_ca.certificate)
    assert world.find_host("host1").items["legacy"]["issuer"] is False
    assert [problem.id for problem in simulation.last.outcome.problems] == ["foreign-certificate-kept"]
    assert simulation.state.vault.is_archived(_find_key(simulation, "host1", "data").key_id)


def test_a_state_that_cannot_be_prepared_is_an_error(simulation):
    with pytest.raises(ValueError, match="end_outages"):
        _prepare(simulation, starts.Start("impossible", commands=("end_outages",)))


def test_an_omitted_choice_is_never_drawn():
    choices = Choices(random.Random(0), omitted=("reuse_keys",))

    assert not choices.flag("reuse_keys", probability=1)
    assert choices.flag("remote_ca", probability=1)


def test_all_favoured_steps_exist():
    for start in starts.CYCLE:
        assert {*start.favoured_steps, *start.only_steps} <= STEPS.keys()


@pytest.mark.parametrize("first", ["4711", "4711.5", "any.text"])
def test_one_cycle_of_histories_has_every_start(first):
    taken = {starts.get_start(seed) for seed in starts.list_seeds(first, len(starts.CYCLE))}

    assert taken == set(starts.CYCLE)


def test_all_histories_can_have_one_start():
    seeds = starts.list_seeds("4711", 3, starts.PEOPLE)

    assert len(set(seeds)) == 3
    assert set(map(starts.get_start, seeds)) == {starts.PEOPLE}


def test_a_seed_and_its_commands_both_reproduce_a_prepared_history():
    first = history.draw("any seed.1", 4)
    second = history.draw("any seed.1", 4)
    replayed = history.replay(first.commands)

    _fleet, *opening, drawn, _repair = first.commands
    assert first.promise is None
    assert first.counts["start: shared key"] == 1
    assert tuple(map(str, opening)) == starts.SHARED_KEY.commands
    assert drawn.step in starts.SHARED_KEY.favoured_steps
    assert first.commands == second.commands == replayed.commands
    assert first.ending == second.ending == replayed.ending
