# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Objects of a vault are broken, in every way that their format allows: every sound key is told, asked for, recovered
and archived anew, no signing key is archived, and somebody is told which objects they are.

The whole processes run, on a vault in memory. As many objects are broken at once as there are places for them, so that
none may stop the reading of what stands behind it.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from agents import first_proofs
from faults import broken_objects
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_archive_info
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

#: Archived: one key whose objects stay whole, one whose freeze is lifted, and those whose own objects are broken.
PLAIN, LIFTED, SPARE = "plain", "lifted", [f"spare-{number}" for number in range(16)]
ARCHIVED = (PLAIN, LIFTED, *SPARE)
#: Made to sign. Their files do not say so any more, so that the signing register alone does.
SIGNING = [f"signing-{number}" for number in range(16)]


@dataclass
class World:
    """A host with its keys, and a vault with objects in every folder but one."""

    scene: story.Scene
    host: story.Machine
    vault: MemoryVault = field(default_factory=MemoryVault)
    key_ids: dict[str, str] = field(default_factory=dict)
    request_id: str = ""
    freeze_id: str = ""
    objects: dict[str, bytes] = field(default_factory=dict)
    receipts: dict[Path, bytes] = field(default_factory=dict)

    def exchange(self, broken: dict[str, bytes | None]) -> None:
        """The vault and the host's receipts as they were made, but for these objects."""
        for path, content in self.receipts.items():
            path.write_bytes(content)
        self.vault = MemoryVault()
        self.vault.create(self.objects)
        for path, content in broken.items():
            self.vault.tamper(path, content)

    def record(self, name: str) -> record.Record:
        return record.parse(self.objects[paths.record(self.key_ids[name], 1)])


@pytest.fixture(name="world", scope="module")
def _world(enrolled: story.Scene, tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    scene = story.Scene(tmp_path_factory.mktemp("broken"), list(enrolled.agents))
    world = World(scene, scene.machine("mail1"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(story, "open_vault", lambda *arguments, **_more: world.vault)
        patch.setattr(story, "find_path_to_create", lambda _options: None)
        _make_keys(world)
        _ask_and_approve(world)
        world.objects = world.vault.read(path for folder in paths.PREFIXES for path in world.vault.list(f"{folder}/"))
        world.receipts = {path: path.read_bytes() for path in world.host.folder.glob("state/receipts/*.json")}
        assert len(world.receipts) == len(ARCHIVED)
        yield world


def _make_keys(world: World) -> None:
    host = world.host
    usages = {**dict.fromkeys(ARCHIVED, "key_agreement"), **dict.fromkeys(SIGNING, "signature")}
    keys = [{"key": str(host.folder / name), "usage": usage, "algorithm": "ec-p256"} for name, usage in usages.items()]
    made = host.run("private_key", keys=keys)["results"]
    world.key_ids = {name: row["key_id"] for name, row in zip(usages, made)}
    for name in SIGNING:
        (host.folder / name).write_bytes(host_side.openssl("pkey", "-in", host.folder / name))
    archive(world, ARCHIVED, "office")


def _ask_and_approve(world: World) -> None:
    scene, key_id = world.scene, world.key_ids[LIFTED]
    freezes.freeze(world.vault, key_id, "a test", ["a certificate"])
    world.freeze_id = freeze_standing.find_frozen(world.vault, [key_id])[key_id].freeze_id
    world.request_id = ""
    for agent in scene.agents:
        agent.lift(scene.vault_path, key_id, world.freeze_id)
    world.request_id = scene.ask(world.host, [world.key_ids[name] for name in ARCHIVED])
    for agent in scene.agents:
        agent.approve(scene.vault_path, world.request_id, world.host.name)


# --- what is run -------------------------------------------------------------------------------------------------


def look(world: World) -> dict:
    params = {"keys": None, "request_id": None, "key_owner": None, "limit": None, "after": None}
    return key_archive_info.run(ControllerTask(params, world.vault, False, "localhost", "ops", lambda *_more: None))


def archive(world: World, names: tuple[str, ...] | list[str], group: str) -> dict:
    declared = {"usage": "key_agreement", "accept_declared_usage": True}
    items = [{"key": str(world.host.folder / name), **(declared if name in SIGNING else {})} for name in names]
    groups = [{**world.scene.groups()[0], "name": group}]
    return world.host.run(
        "key_archive", keys=items, key_owner=world.host.name, recovery_groups=groups, on_refusal="skip"
    )


def recover(world: World, names: list[str]) -> dict:
    keys = [{"key_id": world.key_ids[name], "key": str(world.host.folder / f"{name}-back")} for name in names]
    return world.host.run("key_recovery", check_mode=True, request_id=world.request_id, keys=keys)


def approve(world: World, request_id: str, agent: int = 0) -> dict:
    return world.scene.agents[agent].approve(world.scene.vault_path, request_id, world.host.name)


def report(process: Callable[[], dict]) -> str:
    """All that somebody reads who runs this: the result with its warnings, or the error."""
    try:
        return json.dumps(process(), default=str)
    except KeyopsError as error:
        return f"{type(error).__name__}: {error}"


def run_all(world: World, concerned: set[str]) -> str:
    """Run everything on the vault as it is; returns what was told.

    Args:
        concerned: the keys that a broken object may stop.
    """
    sound = [name for name in ARCHIVED if name not in concerned]
    looked = look(world)
    rows = {row["key_id"]: row for row in looked["results"]}
    assert all(rows[world.key_ids[name]]["archived"] and not rows[world.key_ids[name]]["frozen"] for name in sound)
    requester = world.scene.requester(world.host)
    asked = world.host.run("recovery_request", key_owner=world.host.name, reason="all of them", **requester)
    request = world.vault.read([paths.recovery_request(asked["request_id"])])[
        paths.recovery_request(asked["request_id"])
    ]
    assert {world.key_ids[name] for name in sound} <= set(json.loads(_payload(request))["key_ids"])
    recovered = recover(world, sound)
    assert all(row["changed"] for row in recovered["results"])
    released = {row["key_id"] for row in approve(world, asked["request_id"], 1)["results"] if row["groups"]}
    assert released >= {world.key_ids[name] for name in sound}
    archived = archive(world, [PLAIN, LIFTED, *SIGNING], "another office")
    states = {row["key_id"]: row["state"] for row in archived["results"]}
    assert {states[world.key_ids[name]] for name in SIGNING} == {"refused"}
    assert all(states[world.key_ids[name]] == "archived" for name in (PLAIN, LIFTED))
    lost = [report(lambda name=name: recover(world, [name])) for name in sorted(concerned)]
    answers = [looked, asked, recovered, archived]
    approved = report(lambda: approve(world, world.request_id))
    log = [problem.text for problem in event_log.verify(world.vault).problems]
    return " ".join([json.dumps(answers, default=str), approved, *lost, *log])


def _payload(envelope: bytes) -> bytes:
    return canonical.decode_base64(json.loads(envelope)["payload"])


# --- what is broken ----------------------------------------------------------------------------------------------


def rounds(world: World, genuine: str, places: list[str], folder: Path) -> Iterator[dict[str, bytes]]:
    """The genuine object, broken in every way, at as many places at once as there are."""
    ways = [content for _what, content in broken_objects.corrupt_object(world.objects[genuine], folder)]
    for start in range(0, len(ways), len(places)):
        yield dict(zip(places, ways[start:]))


def check(world: World, broken: dict[str, bytes | None], names: Callable[[str], str], concerned: set[str]) -> None:
    """Break these, run all, and see that each is named.

    Args:
        names: what names the object of a path.
    """
    world.exchange(broken)
    text = run_all(world, concerned)
    unnamed = {path: (broken[path] or b"")[:2000] for path in broken if names(path) not in text}
    assert not unnamed


def quoted(path: str) -> str:
    """As a member of a result; ``records/../1`` alone would be found in ``records/../12``."""
    return json.dumps(path)


def test_whole(world: World) -> None:
    """Nothing is wrong, and nothing is said to be."""
    world.exchange({})
    assert not [row["problems"] for row in look(world)["results"] if row["problems"]]
    run_all(world, set())


def test_forged_revisions(world: World, tmp_path: Path) -> None:
    """Copies of the genuine one that claim to be newer: each alone, and all in one row."""
    genuine = paths.record(world.key_ids[PLAIN], 1)
    contents = [content for _what, content in broken_objects.corrupt_object(world.objects[genuine], tmp_path)]
    for content in contents:
        world.exchange({genuine[:-1] + "2": _numbered(content, 2)})
        assert recover(world, [PLAIN])["changed"]
    row = {genuine[:-1] + str(number): _numbered(content, number) for number, content in enumerate(contents, start=2)}
    check(world, row, quoted, set())


def _numbered(content: bytes, number: int) -> bytes:
    return content.replace(b'"number":1,', f'"number":{number},'.encode())


def test_broken_records(world: World, tmp_path: Path) -> None:
    places = [paths.record(world.key_ids[name], 1) for name in SPARE]
    for broken in rounds(world, paths.record(world.key_ids[PLAIN], 1), places, tmp_path):
        check(world, broken, quoted, set(SPARE))


def test_who_asks_for_all_keys_of_an_owner_is_told_what_may_be_missing(world: World) -> None:
    world.exchange({paths.record(world.key_ids[SPARE[0]], 1): b"no record"})
    requester = world.scene.requester(world.host)
    asked = world.host.run("recovery_request", key_owner=world.host.name, reason="told", **requester)
    assert len(asked["results"]) == len(ARCHIVED) - 1
    assert any(world.key_ids[SPARE[0]] in text for text in asked["warnings"])


def test_who_archives_or_asks_for_a_key_is_told_of_its_broken_records(world: World) -> None:
    path = paths.record(world.key_ids[PLAIN], 2)
    world.exchange({path: b"no record"})
    requester = {"key_owner": world.host.name, "reason": "told", **world.scene.requester(world.host)}
    key = {"key_id": world.key_ids[PLAIN], "key": str(world.host.folder / PLAIN)}
    asked = world.host.run("recovery_request", keys=[key], **requester)
    for result in (asked, archive(world, [PLAIN], "office"), archive(world, [PLAIN], "another office")):
        assert any(text.startswith(path) for text in result["warnings"])
        assert result["results"]
    assert not any(path in text for text in archive(world, [LIFTED], "office")["warnings"])


def _signed_by(revision: record.Record, certificate: bytes) -> record.Record:
    """The same record, in which all but one agent have this signing certificate."""
    first, *others = revision.groups[0].agents
    agents = (first, *(replace(agent, signing_certificate=certificate) for agent in others))
    return replace(revision, groups=(replace(revision.groups[0], agents=agents),))


UNREADABLE = ["of version 7", "unreadable", "of another kind", "on an unknown curve"]


@pytest.mark.parametrize("what", UNREADABLE)
def test_a_copy_with_signers_that_nobody_can_read_holds_no_freeze(world: World, what: str, tmp_path: Path) -> None:
    forged = _signed_by(world.record(LIFTED), broken_objects.build_invalid_certificates(tmp_path)[what])
    path = paths.record(world.key_ids[LIFTED], 2)
    lost = paths.unfreeze_approval(world.key_ids[LIFTED], world.freeze_id, forged.groups[0].agents[0].agent_id, 1)
    world.exchange({path: record.dump(replace(forged, number=2)), lost: None})
    agent = world.scene.agents[0]
    lifted = agent.lift(world.scene.vault_path, world.key_ids[LIFTED], world.freeze_id)
    assert lifted["changed"]
    controller = world.scene.machine("controller")
    (row,) = controller.run("key_archive_info", keys=[{"key_id": world.key_ids[LIFTED]}])["results"]
    assert not row["frozen"]
    assert quoted(path) in run_all(world, set())


def _remove(world: World, name: str) -> dict:
    first_proofs.add_to_open_vault(world.vault, [agent.folder for agent in world.scene.agents])
    item = {"key": str(world.host.folder / name), "state": "absent"}
    return world.host.run("private_key", keys=[item], check_mode=True)


def test_a_key_goes_only_when_a_recovery_would_take_its_archive(world: World, tmp_path: Path) -> None:
    name = SPARE[0]
    genuine, path = world.record(name), paths.record(world.key_ids[name], 1)
    forged = broken_objects.build_invalid_certificates(tmp_path)
    group = genuine.groups[0]
    useless = {
        **{what: _signed_by(genuine, certificate) for what, certificate in forged.items()},
        "of another KEK": replace(genuine, groups=(replace(group, kek_id="0" * 32),)),
        "of one signer": _signed_by(genuine, group.agents[0].signing_certificate),
    }
    for what, revision in useless.items():
        world.exchange({path: record.dump(revision)})
        with pytest.raises(NotArchivedRefused):
            _remove(world, name)
            pytest.fail(what)
        world.exchange({path[:-1] + "2": record.dump(replace(revision, number=2))})
        assert _remove(world, name)["changed"], what


def test_sealed_keys(world: World, tmp_path: Path) -> None:
    places = [paths.sealed_key(world.record(name).sealed_key) for name in SPARE]
    for broken in [*rounds(world, places[0], places, tmp_path), dict.fromkeys(places)]:
        check(world, broken, lambda path: path.split("/")[1], set(SPARE))


def test_shares(world: World, tmp_path: Path) -> None:
    """The agent is told of which keys it has no share; the others have approved already."""
    agents = {name: world.record(name).groups[0].agents[0] for name in SPARE}
    keys = {paths.share(agent.agent_id, agent.share): world.key_ids[name] for name, agent in agents.items()}
    for broken in [*rounds(world, next(iter(keys)), list(keys), tmp_path), dict.fromkeys(keys)]:
        check(world, broken, lambda path: f"no share of key {keys[path][:16]}", set())


def test_freezes(world: World, tmp_path: Path) -> None:
    """What cannot be read freezes its own key, and no other."""
    places = [paths.freeze(world.key_ids[name], 1) for name in SPARE]
    for broken in rounds(world, paths.freeze(world.key_ids[LIFTED], 1), places, tmp_path):
        check(world, broken, quoted, set(SPARE))


def test_lifts(world: World, tmp_path: Path) -> None:
    """Beside the genuine ones of two agents, and in the place of the third's."""
    agents = [agent.agent_id for agent in world.record(LIFTED).groups[0].agents]
    places = [
        paths.unfreeze_approval(world.key_ids[LIFTED], world.freeze_id, agent_id, number)
        for agent_id in agents
        for number in (4, 3, 2)
    ]
    places.append(paths.unfreeze_approval(world.key_ids[LIFTED], world.freeze_id, agents[2], 1))
    for broken in rounds(world, places[-1], places, tmp_path):
        check(world, broken, quoted, set())


def test_approvals(world: World, tmp_path: Path) -> None:
    """The last agent's, for every key. Who recovers is told of each, with its agent."""
    agent = world.record(PLAIN).groups[0].agents[2]
    places = [
        paths.approval(world.request_id, world.key_ids[name], agent.agent_id, number)
        for number in range(1, 17)
        for name in ARCHIVED
    ]
    for broken in rounds(world, places[0], places, tmp_path):
        check(world, broken, lambda _path: f"approval of agent '{agent.name}'", set())


def test_requests(world: World, tmp_path: Path) -> None:
    """Under the ID that was asked for, and under the one that the broken request has."""
    genuine = paths.recovery_request(world.request_id)
    for what, content in broken_objects.corrupt_object(world.objects[genuine], tmp_path):
        own = canonical.hash_bytes(_payload(content)) if what.startswith("payload") else canonical.hash_bytes(content)
        world.exchange({genuine: content, paths.recovery_request(own): content})
        for request_id in (world.request_id, own):
            assert request_id in report(lambda request_id=request_id: approve(world, request_id)), what
    run_all(world, set())


def test_the_signing_register(world: World, tmp_path: Path) -> None:
    places = [paths.signing_key(world.key_ids[name]) for name in SIGNING]
    for broken in rounds(world, places[0], places, tmp_path):
        check(world, broken, lambda path: path.split("/")[1], set())


def test_deliveries(world: World) -> None:
    """Nothing of the collection reads them."""
    world.exchange({paths.delivery("0" * 64, "1" * 64): b"no message"})
    run_all(world, set())


def test_events(world: World, tmp_path: Path) -> None:
    last = sum(path.startswith("events/") for path in world.objects)
    places = [paths.event(number) for number in range(last + 1, last + 500)]
    for broken in rounds(world, paths.event(last), places, tmp_path):
        check(world, broken, lambda path: f"event {int(path.split('/')[1])}", set())
