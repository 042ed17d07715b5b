# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every state of a key, with every kind of edit of its item: ``apply`` converges, or names the problem.

Converged means that code outside the collection finds the files as the item declares them, and that a second run
changes nothing. A key with a problem must still get its upkeep, and must converge once the problem is solved.
"""

from __future__ import annotations

import contextlib
import itertools
import json
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from simulation import exit_table, pki, services
from simulation.exit_table import Fleet, Table
from simulation.player.runs import Outcome
from simulation.vault_reader import VaultContents
from simulation.world import World

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop import finding, history, loop

DUE_AFTER_DAYS = 65
#: An archived, encrypted decryption key, and a signing key. Each has a service.
MAIL, SMTP = "mail", "smtp"


# The edits


def change_issuer(fleet: Fleet, item: dict) -> None:
    authority = pki.Authority(fleet.world.directory / "second-ca", fleet.clock)
    files = {"key": str(authority.key_path), "certificate": str(authority.certificate_path)}
    item["issuer"] = {"authority": {**files, "days": 90, "crl_url": False}}


def add_recovery_group(fleet: Fleet, _item: dict) -> None:
    agents = [agent.files.option() for agent in list_spare_agents(fleet.world)]
    fleet.site.shared["keyops_recovery_groups"].append({"name": "escrow", "threshold": 2, "agents": agents})


def list_spare_agents(world: World) -> list:
    return [agent for name, agent in world.office.agents.items() if name not in world.office.members]


def change_passphrase(_fleet: Fleet, item: dict) -> None:
    item.update(old_passphrase=item.get("passphrase", ""), passphrase=services.OTHER_PASSPHRASE)


def add_copy_and_service(_fleet: Fleet, item: dict) -> None:
    item["fullchain"] = str(Path(item["key"]).with_name("fullchain.pem"))
    item["reload"] = [*item.get("reload", ()), "apache"]


EDITS: dict[str, Callable[[Fleet, dict], None]] = {
    "none": lambda _fleet, _item: None,
    "names": lambda _fleet, item: item["request"].update(subject_alt_name=["DNS:new.example.com"]),
    "mode": lambda _fleet, item: item.update(mode="0400"),
    "algorithm": lambda _fleet, item: item.update(algorithm="ec-p384"),
    "issuer": change_issuer,
    "recovery group": add_recovery_group,
    "passphrase": change_passphrase,
    "copy and service": add_copy_and_service,
    "absent": lambda _fleet, item: item.update(state="absent"),
}


# The states


def apply(world: World) -> Outcome:
    return Fleet(world, world.clock).play("apply")


def get_item(world: World) -> dict:
    (item,) = world.hosts[0].items.values()
    return item


def declare(world: World) -> None:
    """Leave the item without a key."""


def generate(world: World) -> None:
    exit_table.run(world, "apply")


def lose_certificate(world: World) -> None:
    generate(world)
    Path(get_item(world)["certificate"]).unlink()


def become_due(world: World) -> None:
    generate(world)
    world.clock.advance(days=DUE_AFTER_DAYS)


def become_due_with_reuse(world: World) -> None:
    get_item(world)["reuse_key"] = True
    become_due(world)


def wait_for_operator(world: World) -> None:
    become_due(world)
    item = get_item(world)
    item["issuer"] = False
    apply(world)
    assert Path(f"{item['key']}.next").exists()


def switch_without_confirmation(world: World) -> None:
    become_due(world)
    host = world.hosts[0]
    item = get_item(world)
    (service,) = item.get("restart") or item["reload"]
    former = Path(item["key"]).read_bytes()
    host.manager.write(service, replace(host.manager.read(service), fault="outlasts", has_history=True))
    assert not apply(world).succeeded
    assert Path(item["key"]).read_bytes() != former
    host.set_service_fault(service, "")
    host.manager.finish_job(service, succeeds=True)


def ban(world: World) -> None:
    generate(world)
    key_id = read_key_id(get_item(world))
    fleet = Fleet(world, world.clock)
    fleet.site.unreachable |= {"host1"}
    fleet.play("compromise", keyops_compromised_keys=[key_id], keyops_reason="stolen")
    assert VaultContents(world.vault_path).has(f"freezes/ban/{key_id}")


def revoke(world: World) -> None:
    generate(world)
    authority = {"key": str(world.authority.key_path), "certificate": str(world.authority.certificate_path)}
    options = {**authority, "certificates": [Path(get_item(world)["certificate"]).read_text()]}
    options["vault"] = {"path": str(world.vault_path)}
    task = {"name": "Revoke", "keyops.lifecycle.revoked_certificates": options}
    (world.desk / "revoke.yml").write_text(json.dumps([{"name": "Revoke", "hosts": "localhost", "tasks": [task]}]))
    exit_table.run(world, str(world.desk / "revoke"))
    assert len(world.authority.read_crl()) == 1


def lose_key(world: World) -> None:
    generate(world)
    Path(get_item(world)["key"]).unlink()


def lose_key_beside_successor(world: World) -> None:
    wait_for_operator(world)
    item = get_item(world)
    del item["issuer"]
    Path(item["key"]).unlink()


def share_due_key(world: World) -> None:
    generate(world)
    world.add_host().copy_key(world.hosts[0], MAIL)
    exit_table.run(world, "provision")
    world.clock.advance(days=DUE_AFTER_DAYS)


def answer_csr(fleet: Fleet, item: dict) -> None:
    request = x509.load_pem_x509_csr(Path(f"{item['request']['path']}.next").read_bytes())
    Path(f"{item['certificate']}.next").write_bytes(fleet.world.authority.answer(request))


def allow_new_key(_fleet: Fleet, item: dict) -> None:
    item["lost"] = "replace"


def allow_own_key(_fleet: Fleet, item: dict) -> None:
    item["split_shared"] = True


@dataclass(frozen=True)
class Problem:
    """What a run must print with the key's path, what the operator then does, and the edits that end it too."""

    text: str
    solve: Callable[[Fleet, dict], None]
    ended_by: tuple[str, ...] = ("absent",)


@dataclass(frozen=True)
class State:
    """How a key reaches a state. ``replaced_by`` has the edits after which another key must be in its place."""

    name: str
    reach: Callable[[World], None]
    replaced_by: Collection[str] = ("algorithm", "issuer")
    problem: Problem | None = None


WAITING = Problem("Save the CA's reply", answer_csr, ended_by=("absent", "issuer"))
LOST = Problem("lost: replace", allow_new_key)
STATES = {
    "new": State(MAIL, declare),
    "current": State(MAIL, generate),
    "current signing key": State(SMTP, generate),
    "uncertified": State(MAIL, lose_certificate, replaced_by=["algorithm"]),
    "due": State(MAIL, become_due, replaced_by=EDITS),
    "due with reuse_key": State(MAIL, become_due_with_reuse, replaced_by=["algorithm"]),
    "waiting": State(MAIL, wait_for_operator, replaced_by=EDITS, problem=WAITING),
    "switched": State(MAIL, switch_without_confirmation),
    "banned": State(MAIL, ban, replaced_by=EDITS),
    "revoked": State(SMTP, revoke, replaced_by=EDITS),
    "vanished": State(SMTP, lose_key, problem=LOST),
    "vanished beside its successor": State(SMTP, lose_key_beside_successor, problem=LOST),
    "lost": State(MAIL, lose_key, problem=LOST),
    "shared": State(MAIL, share_due_key, replaced_by=EDITS, problem=Problem("split_shared", allow_own_key)),
}


# What the files must be


def load_key(item: dict) -> object:
    """Load the key with exactly the item's passphrase."""
    passphrase = item["passphrase"].encode() if "passphrase" in item else None
    return serialization.load_pem_private_key(Path(item["key"]).read_bytes(), passphrase)


def read_key_id(item: dict) -> str | None:
    return pki.compute_key_id(load_key(item).public_key()) if Path(item["key"]).exists() else None


def read_files(fleet: Fleet) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in fleet.world.hosts[0].keys_dir.iterdir()}


def check_upkeep(fleet: Fleet, item: dict) -> None:
    """Check what applies to the key in use in every state: its protection, its archive and its copy."""
    world = fleet.world
    key_id = read_key_id(item)
    assert Path(item["key"]).stat().st_mode & 0o777 == int(item.get("mode", "0600"), 8)

    vault = VaultContents(world.vault_path)
    is_archived = item["usage"] == "key_agreement"
    has_second_group = len(fleet.site.shared["keyops_recovery_groups"]) == 2
    assert vault.can_open(key_id, world.office.list_current()) == is_archived
    assert vault.can_open(key_id, list_spare_agents(world)) == (is_archived and has_second_group)

    if "fullchain" in item:
        assert read_leaf(item["fullchain"]) == read_leaf(item["certificate"])


def check_issuance(fleet: Fleet, item: dict) -> None:
    """Check the key's algorithm, its CSR and certificate, and what its service presents."""
    key = load_key(item)
    assert pki.name_algorithm(key) == item["algorithm"]
    assert not Path(f"{item['key']}.next").exists()

    certificate = read_leaf(item["certificate"])
    request = x509.load_pem_x509_csr(Path(item["request"]["path"]).read_bytes())
    for signed in (certificate, request):
        assert signed.public_key() == key.public_key()
        assert signed.subject.rfc4514_string() == item["request"]["subject"]
        for name in item["request"].get("subject_alt_name", ()):
            names = signed.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            assert name.removeprefix("DNS:") in names.get_values_for_type(x509.DNSName)

    issuer = item.get("issuer") or fleet.site.shared["keyops_issuer"]
    certificate.verify_directly_issued_by(read_leaf(issuer["authority"]["certificate"]))
    assert (certificate.not_valid_after_utc - fleet.clock.now()).days > 30
    crl = fleet.world.authority.read_crl()
    assert crl is None or crl.get_revoked_certificate_by_serial_number(certificate.serial_number) is None

    host = fleet.world.hosts[0]
    for name in host.list_services():
        assert read_leaf(host.manager.get_served_path(name)) == certificate


def read_leaf(path: str | Path) -> x509.Certificate:
    return x509.load_pem_x509_certificates(Path(path).read_bytes())[0]


# The table

#: The cells of the tier system. The others are in the tier full.
SAMPLE = {
    ("waiting", "mode"),
    ("switched", "names"),
    ("vanished beside its successor", "passphrase"),
    ("vanished beside its successor", "algorithm"),
    ("due", "issuer"),
}


@pytest.fixture(name="prepare", scope="module")
def _prepare() -> Iterator[Callable[[str], Table]]:
    """Provide a function that returns the fleet of a state, and builds it only once."""
    tables: dict[str, Table] = {}
    with contextlib.ExitStack() as stack:

        def prepare(name: str) -> Table:
            if name not in tables:
                tables[name] = stack.enter_context(exit_table.prepare("apply", partial(build, STATES[name])))
            return tables[name]

        yield prepare


def build(state: State, world: World) -> None:
    world.add_host(state.name)
    for _agent in range(2):
        world.office.enrol()
    state.reach(world)
    world.prove_once()


def list_cells() -> list:
    cells = itertools.product(STATES, EDITS)
    return [pytest.param(*cell, marks=() if cell in SAMPLE else pytest.mark.full) for cell in cells]


@pytest.mark.parametrize(("state_name", "edit"), list_cells())
def test_apply_converges_or_names_the_problem(prepare, state_name, edit):
    check_cell(prepare, state_name, edit)


@pytest.mark.parametrize(("state_name", "edit"), list_cells())
def test_the_history_is_the_only_state_between_steps(prepare, monkeypatch, state_name, edit):
    """After each step, the loop gets a new world, and a history that has passed through JSON."""
    create, take_step = loop.World.__init__, loop.take_step

    def create_and_note(world, *arguments):
        create(world, *arguments)
        world.arguments = arguments

    def take_step_and_forget(world):
        if not take_step(world):
            return False
        events = history.load(json.loads(json.dumps(history.dump(world.history.events))))
        start = world.start
        create(world, *world.arguments[:-1], history.History(events))
        world.start = start
        loop._attempt(world, partial(finding.find, world))
        return True

    prepare(state_name)
    monkeypatch.setattr(loop.World, "__init__", create_and_note)
    monkeypatch.setattr(loop, "take_step", take_step_and_forget)
    check_cell(prepare, state_name, edit)


def check_cell(prepare: Callable[[str], Table], state_name: str, edit: str) -> None:
    state = STATES[state_name]
    with prepare(state_name).restore() as fleet:
        item = fleet.get_item("host1", state.name)
        former_id = read_key_id(item)
        EDITS[edit](fleet, item)

        outcome = fleet.play("apply", limit="host1")
        if state.problem and edit not in state.problem.ended_by:
            printed = outcome.message + outcome.screen
            assert item["key"] in printed and state.problem.text in printed, printed
            assert read_key_id(item) == former_id
            if former_id:
                check_upkeep(fleet, item)
            else:
                assert [failure["error_class"] for failure in outcome.failures] == ["KeyLost"]
            state.problem.solve(fleet, item)
            outcome = fleet.play("apply", limit="host1")

        assert outcome.succeeded, outcome.message
        if edit == "absent":
            assert not Path(item["key"]).exists()
        else:
            check_upkeep(fleet, item)
            check_issuance(fleet, item)
            if former_id:
                assert (read_key_id(item) != former_id) == (edit in state.replaced_by)

        files = read_files(fleet)
        again = fleet.play("apply", limit="host1")
        assert again.succeeded and not again.changed, again.message or again.screen
        assert read_files(fleet) == files
