# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The life of an age identity file through the real playbooks, with age as the judge."""

from __future__ import annotations

import codecs
import datetime
import itertools
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from key_files import converted_keys
from plays import problem_ends
from plays.summaries import summarize
from simulation import drill
from simulation.faults import Fault
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age

pytestmark = pytest.mark.needs("age")

PLUGIN = b"AGE-PLUGIN-YUBIKEY-1QQQQ\n"
POST_QUANTUM = b"AGE-SECRET-KEY-PQ-1QQQQ\n"
HOST = {"keyops_host": "host1", "keyops_reason": "a test"}


def tool(*command, data=b""):
    return subprocess.run(command, input=data, capture_output=True, check=True).stdout


def list_secrets(path):
    return re.findall(rb"AGE-SECRET-KEY-1\w+", path.read_bytes()) if path.exists() else []


class Fleet:
    """One host with one identity file."""

    def __init__(self, simulation):
        self.simulation = simulation
        self.world = simulation.world
        self.host = self.world.add_host()
        self.path = self.host.keys_dir / "keys.txt"
        self.item = {"key": str(self.path), "usage": "key_agreement", "format": "age"}
        self.host.variables["keyops_keys"] = [self.item]

    def play(self, playbook, check_mode=False, **variables):
        self.world.clock.advance(minutes=1)
        outcome = playbooks.play(self.world.build_site(), Run(playbook, variables, check_mode=check_mode))
        assert "AGE-SECRET-KEY" not in outcome.output
        if outcome.succeeded and not check_mode:
            self.world.prove_once()
        return outcome

    def run(self, playbook, **variables):
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def change(self, playbook, **variables):
        """Run in check mode, for real, and again."""
        before = list_secrets(self.path)
        assert self.run(playbook, check_mode=True, **variables).changed
        assert list_secrets(self.path) == before
        outcome = self.run(playbook, **variables)
        assert outcome.changed and not self.run(playbook, **variables).changed
        return outcome

    def fail(self, playbook, text, **variables):
        before = list_secrets(self.path)
        outcome = self.play(playbook, **variables)
        assert not outcome.succeeded and text in outcome.message, outcome.message
        assert list_secrets(self.path) == before
        return outcome

    def write(self, content):
        self.path.touch(0o600)
        self.path.write_bytes(content)

    def accept_unarchived_lines(self):
        expires = str((self.world.clock.now() + datetime.timedelta(days=90)).date())
        entry = {"id": "unarchived-age-identity", "place": str(self.path), "reason": "on a card", "expires": expires}
        self.host.variables["keyops_audit_accepted"] = [entry]

    def adopt(self, count):
        self.write(b"".join(tool("age-keygen") for _count in range(count)))
        self.run("provision")
        return list_secrets(self.path)

    def lose(self, secret):
        self.write(self.path.read_bytes().replace(secret + b"\n", b""))

    def approve(self):
        self.play("agents")
        agents.answer_all(self.simulation)
        self.play("agents")
        return {"keyops_request_id": self.simulation.read_last_id("request_id")}

    def audit(self):
        self.play("audit", keyops_audit_dir=str(self.world.desk / "audit"))
        report = self.world.desk / "audit/audit.json"
        return [row for row in json.loads(report.read_text())["findings"] if "keys.txt" in row["place"]]

    @property
    def recipients(self):
        return tool("age-keygen", "-y", data=b"\n".join(list_secrets(self.path))).decode().split()

    @property
    def key_ids(self):
        return [key.facts.key_id for key in age.list_keys(age.read_lines(self.path.read_bytes())).values()]

    def locate(self, index):
        return f"{self.path}#age-{self.key_ids[index][:16]}"


@pytest.fixture(name="fleet")
def _fleet(simulation, monkeypatch):
    for name, value in simulation.world.build_environment().items():
        monkeypatch.setenv(name, value)
    return Fleet(simulation)


def test_old_data_opens_after_a_rotation_and_the_loss_of_the_host(fleet):
    fleet.item.update(mode="0640", restart=["gateway"], key_owner="backups")
    assert not re.search(r"age1\w{58}", fleet.run("provision", check_mode=True).output)
    screen = fleet.change("provision").screen
    assert fleet.recipients[0] in screen and "no such variable" not in screen
    message = tool("age", "-r", fleet.recipients[0], data=b"old")
    screen = fleet.change("rotate", keyops_rotate_key_ids=fleet.key_ids).screen
    assert fleet.recipients[0] in screen and list(fleet.path.parent.iterdir()) == [fleet.path]
    content = fleet.path.read_bytes()

    fleet.host.install()
    fleet.fail("provision", "2 keys are lost")
    fleet.run("restore_host", **HOST)
    fleet.approve()
    fleet.run("restore_host", **HOST)
    assert fleet.path.read_bytes() == content and fleet.path.stat().st_mode & 0o777 == 0o640
    assert tool("age", "-d", "-i", fleet.path, data=message) == b"old"
    assert not fleet.run("provision").changed


def test_a_later_play_reads_the_recipients(fleet, tmp_path):
    fleet.adopt(2)
    expression = "hostvars.host1.keyops_age_recipients[path] | join(',')"
    task = {"name": "Show", "ansible.builtin.debug": {"msg": "{{ " + expression + " }}"}}
    plays = [
        {"ansible.builtin.import_playbook": str(playbooks.COLLECTION / "playbooks/provision.yml")},
        {"name": "Use", "hosts": "localhost", "gather_facts": False, "tasks": [task]},
    ]
    (tmp_path / "site.yml").write_text(json.dumps(plays))
    assert ",".join(fleet.recipients) in fleet.run(str(tmp_path / "site"), path=str(fleet.path)).screen


@pytest.mark.parametrize("index", [0, 1])
def test_one_lost_identity_returns_to_its_position(fleet, index):
    secrets = fleet.adopt(2)
    assert fleet.audit() == []
    location = fleet.locate(index)
    fleet.lose(secrets[index])
    for playbook in ("provision", "archive", "rotate"):
        assert not re.search(r"age1\w{58}", fleet.fail(playbook, f"keyops_request_places={location}").output)
    assert [row["place"] for row in fleet.audit()] == [location]

    rest = fleet.path.read_bytes()
    fleet.run("request", **HOST, keyops_request_places=[location, str(fleet.path)][index])
    fleet.change("recover", **HOST, **fleet.approve())
    assert list_secrets(fleet.path) == secrets and rest in fleet.path.read_bytes()
    assert not fleet.run("provision").changed


def test_a_renamed_host_knows_its_lost_identity(fleet):
    fleet.item["key_owner"] = "backups"
    secrets = fleet.adopt(2)
    fleet.lose(secrets[0])
    fleet.host.name = "renamed"
    fleet.fail("provision", "A key is lost")
    fleet.run("restore_host", keyops_host="renamed")
    fleet.approve()
    fleet.run("restore_host", keyops_host="renamed")
    assert list_secrets(fleet.path) == secrets


def test_another_host_gets_identity_files(fleet):
    secrets = fleet.adopt(3)
    other = fleet.world.add_host()
    path = other.keys_dir / "own.txt"
    tool("age-keygen", "-o", path)
    own = list_secrets(path)
    variables = {**HOST, "keyops_host": other.name, "keyops_key_owner": "host1"}
    fleet.run("request", **variables, keyops_request_key_ids=fleet.key_ids)
    items = [{"key_id": key_id, "key": str(path)} for key_id in fleet.key_ids[:2]]
    into = {"folder": str(other.disk / "out")}
    fleet.change("recover", **variables, **fleet.approve(), keyops_recover_keys=items, keyops_recover_into=into)
    assert list_secrets(path) == own + secrets[:2]
    assert [list_secrets(file) for file in Path(into["folder"]).iterdir()] == [secrets[2:]]


def test_a_lost_identity_is_given_up_or_replaced(fleet):
    secrets = fleet.adopt(3)
    fleet.host.variables["keyops_keys"].append({"key": fleet.locate(2), "state": "absent"})
    fleet.lose(secrets[2])
    fleet.run("provision", check_mode=True)
    fleet.run("provision")
    fleet.host.variables["keyops_keys"].pop()
    fleet.run("provision")

    fleet.lose(secrets[0])
    fleet.item["lost"] = "replace"
    fleet.change("provision")
    assert list_secrets(fleet.path)[1:] == [secrets[1]]
    fleet.write(b"")
    fleet.change("provision")
    assert len(fleet.recipients) == 1


def test_retention_removes_only_what_a_rotation_has_replaced(fleet):
    first = tool("age-keygen")
    rest = (b"# caf\xe9\n" + PLUGIN + tool("age-keygen")).replace(b"\n", b"\r\n").rstrip()
    fleet.write(first * 2 + rest)
    fleet.accept_unarchived_lines()
    fleet.change("archive")
    replaced, adopted = fleet.key_ids
    fleet.run("rotate", keyops_rotate_key_ids=[replaced], keyops_rotate_keep="30d")
    assert fleet.key_ids[1:] == [replaced, adopted]
    fleet.world.clock.advance(days=31)
    fleet.change("rotate", keyops_rotate_keep="30d")
    assert fleet.key_ids[1:] == [adopted] and fleet.path.read_bytes().endswith(rest)
    assert not fleet.run("provision").changed
    assert [row["recoverable"] for row in drill.read_status(fleet.world).values()] == [True] * 3


def test_a_file_is_removed_only_if_all_of_it_is_recoverable(fleet):
    fleet.adopt(2)
    content = fleet.path.read_bytes()
    fleet.item["state"] = "absent"
    secret = tool("age-keygen").splitlines()[2]
    for line in (secret, b"# " + secret, PLUGIN, b"AGE-SECRET-KEY-PQ-1QQQ"):
        fleet.write(content + line)
        fleet.fail("provision", "not archived")
    fleet.write(content)
    fleet.change("provision")
    assert not fleet.path.exists()
    del fleet.item["state"]
    fleet.run("provision", check_mode=True)  # nothing counts as lost
    fleet.run("request", **HOST, keyops_request_places=str(fleet.path))
    fleet.run("recover", **HOST, **fleet.approve())
    assert list_secrets(fleet.path) == content.splitlines()[2::3]


def test_one_identity_is_removed_unless_it_is_in_use(fleet):
    secrets = fleet.adopt(2)
    item = {"key": fleet.locate(0), "state": "absent"}
    fleet.host.variables["keyops_keys"].append(item)
    fleet.fail("provision", "in use")
    item["key"] = fleet.locate(1)
    fleet.change("provision")
    assert list_secrets(fleet.path) == secrets[:1]


@pytest.mark.parametrize("index", [0, 1])
def test_a_stolen_identity_is_removed(fleet, index):
    secrets = fleet.adopt(2)
    recipient = fleet.recipients[index]
    assert fleet.key_ids[index][:16] in fleet.run("status", keyops_find=recipient).screen
    report = fleet.run("compromise", keyops_compromised_keys=[fleet.key_ids[index]], keyops_reason="stolen").screen
    assert f"is encrypted to {recipient}" in report.partition("Advice, which")[2]
    assert "sops rotate with the new identity" in report
    assert set(secrets) - set(list_secrets(fleet.path)) == {secrets[index]}
    assert len(fleet.recipients) == 2 - index
    assert not fleet.run("provision").changed


def ban_without_item(fleet):
    """Ban the identity in use while the inventory lacks its item, as with a team's own play."""
    fleet.host.variables["keyops_keys"] = []
    assert not fleet.play("compromise", keyops_compromised_keys=fleet.key_ids[:1], keyops_reason="stolen").succeeded
    fleet.host.variables["keyops_keys"] = [fleet.item]


def test_apply_replaces_and_removes_a_banned_identity(fleet):
    stolen, other = fleet.adopt(2)
    ban_without_item(fleet)
    fleet.change("apply")
    assert list_secrets(fleet.path)[1:] == [other] and stolen not in list_secrets(fleet.path)


@pytest.mark.parametrize("count", [1, 2])
def test_a_banned_identity_that_was_deleted_is_not_lost(fleet, count):
    stolen, *others = fleet.adopt(count)
    ban_without_item(fleet)
    fleet.lose(stolen)

    fleet.run("archive")
    fleet.run("rotate")
    assert not [row for row in fleet.audit() if "lost" in row["title"]]
    assert "Request ID" not in fleet.play("request", **HOST).screen
    fleet.run("apply", check_mode=True)
    fleet.run("apply")
    assert len(list_secrets(fleet.path)) == 1 and set(others) <= set(list_secrets(fleet.path))
    assert not fleet.run("provision").changed


def test_a_stolen_identity_that_cannot_be_recovered_is_named_by_the_start_of_its_recipient(fleet):
    fleet.adopt(1)
    [recipient] = fleet.recipients
    key_ids = fleet.key_ids
    settings = {"keyops_compromised_keys": key_ids, "keyops_reason": "stolen"}
    fleet.run("compromise", **settings)
    fleet.run(
        "decide",
        keyops_purpose="destroy",
        keyops_decision_keys=key_ids,
        keyops_reason="stolen",
        keyops_decision_key=str(fleet.world.officer_key),
        keyops_decision_certificate=str(fleet.world.officer_certificate),
    )
    decision_id = fleet.simulation.read_last_id("decision_id")
    agents.exchange_letters(fleet.simulation, rounds=1)
    fleet.run("decide", keyops_purpose="destroy", keyops_decision_id=decision_id)

    report = fleet.run("compromise", **settings).screen
    assert f"begins with {recipient[:24]}," in report
    assert recipient not in report
    assert "recover the old identity" not in report


def test_a_host_is_retired_once_every_identity_is_archived(fleet):
    fleet.adopt(1)
    fleet.write(fleet.path.read_bytes() + tool("age-keygen") + PLUGIN)
    assert fleet.locate(1) in [row["place"] for row in fleet.audit()]
    fleet.fail("retire_host", fleet.locate(1), **HOST)
    fleet.fail("archive", "plugin identity")
    assert "plugin identity" in fleet.run("retire_host", **HOST).screen
    assert not list_secrets(fleet.path) and PLUGIN in fleet.path.read_bytes()


def test_a_shared_identity_is_not_split_unasked(fleet):
    fleet.adopt(1)
    other = fleet.world.add_host()
    other.variables["keyops_keys"] = [{**fleet.item, "key": shutil.copy(fleet.path, other.keys_dir)}]
    fleet.run("provision")
    key_ids = fleet.key_ids
    fleet.fail("rotate", "is also in use on host2", keyops_rotate_key_ids=key_ids)
    fleet.item["split_shared"] = True
    fleet.run("rotate", keyops_rotate_key_ids=key_ids, keyops_hosts="host1")
    fleet.fail("rotate", "which now has a new key", keyops_rotate_key_ids=key_ids)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("rotations", [1, 2])
def test_a_host_shares_again_after_recovering_the_successor(fleet, rotations):
    [old] = fleet.adopt(1)
    other = fleet.world.add_host()
    path = Path(shutil.copy(fleet.path, other.keys_dir))
    other.variables["keyops_keys"] = [{**fleet.item, "key": str(path)}]
    fleet.run("provision")
    old_ids = fleet.key_ids
    fleet.item["split_shared"] = True
    for _count in range(rotations):
        fleet.run("rotate", keyops_rotate_key_ids=fleet.key_ids[:1], keyops_hosts="host1")

    variables = {**HOST, "keyops_host": other.name, "keyops_key_owner": "host1"}
    fleet.run("request", **variables, keyops_request_keys=[{"key_id": fleet.key_ids[0], "key": str(path)}])
    fleet.run("recover", **variables, **fleet.approve())
    assert list_secrets(path) == [list_secrets(fleet.path)[0], old]
    assert f"{path} is {fleet.recipients[0]}" in fleet.run("provision").screen
    assert not fleet.run("rotate", keyops_rotate_key_ids=old_ids).changed


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("first", [POST_QUANTUM, PLUGIN], ids=["post-quantum", "plugin"])
def test_an_unsupported_first_identity_hides_the_recipients_and_prevents_rotation(fleet, first):
    fleet.write(b"# in use\n" + first + tool("age-keygen"))
    outcome = fleet.fail("provision", "no recipient is announced")
    fleet.accept_unarchived_lines()
    assert fleet.recipients[0] not in outcome.output
    assert fleet.simulation.ledger.observe().vault.is_archived(fleet.key_ids[0])
    fleet.fail("rotate", "line 2 is in use", keyops_rotate_key_ids=fleet.key_ids)
    assert list(fleet.path.parent.iterdir()) == [fleet.path]

    fleet.write(fleet.path.read_bytes().replace(first, b"") + first)
    assert "is now age1" in fleet.run("rotate", keyops_rotate_key_ids=fleet.key_ids).screen


@pytest.mark.full
def test_nothing_is_added_above_an_unsupported_first_identity(fleet):
    secrets = fleet.adopt(2)
    fleet.write(POST_QUANTUM + fleet.path.read_bytes())
    fleet.accept_unarchived_lines()
    fleet.lose(secrets[0])
    fleet.run("request", **HOST)
    assert "line 1 stays the identity in use" in fleet.run("recover", **HOST, **fleet.approve()).screen
    assert fleet.path.read_bytes().startswith(POST_QUANTUM) and list_secrets(fleet.path) == secrets[::-1]

    fleet.lose(secrets[0])
    fleet.item["lost"] = "replace"
    fleet.run("provision")
    assert fleet.path.read_bytes().startswith(POST_QUANTUM) and list_secrets(fleet.path) == secrets[1:]
    del fleet.item["lost"]
    assert not fleet.run("provision").changed


@pytest.mark.full
def test_identities_below_an_unsupported_one_can_be_removed(fleet):
    secrets = fleet.adopt(2)
    fleet.write(POST_QUANTUM + fleet.path.read_bytes())
    fleet.accept_unarchived_lines()
    items = fleet.host.variables["keyops_keys"]
    items.append({"key": fleet.locate(0), "state": "absent"})
    fleet.change("provision")
    assert list_secrets(fleet.path) == secrets[1:]

    items.append({"key": fleet.locate(0), "state": "absent"})
    fleet.fail("provision", "remove the item of the file itself")
    items.remove(fleet.item)
    fleet.run("provision")
    assert fleet.path.read_bytes().startswith(POST_QUANTUM) and not list_secrets(fleet.path)


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 2])
def test_a_stolen_identity_below_an_unsupported_one_is_removed(fleet, count):
    secrets = fleet.adopt(count)
    fleet.write(POST_QUANTUM + fleet.path.read_bytes())
    fleet.accept_unarchived_lines()
    settings = {"keyops_compromised_keys": fleet.key_ids[:1], "keyops_reason": "stolen"}
    fleet.play("compromise", check_mode=True, **settings)
    assert list_secrets(fleet.path) == secrets
    fleet.run("compromise", **settings)
    assert fleet.path.read_bytes().startswith(POST_QUANTUM) and list_secrets(fleet.path) == secrets[1:]
    fleet.run("compromise", **settings)
    if count == 1:
        fleet.fail("provision", "remove its item")
        fleet.host.variables["keyops_keys"] = []
    fleet.run("provision")
    assert not fleet.run("rotate").changed


def test_bad_input_is_refused_before_anything_changes(fleet):
    options = {
        "passphrase": "correct horse",
        "request": {"path": "/a.csr"},
        "certificate": "/a.pem",
        "pin": "123456",
        "usage": "signature",
        "algorithm": "ec-p256",
        "regenerate": "always",
    }
    for name, value in options.items():
        fleet.fail("provision", f"{name}: ", keyops_keys=[{**fleet.item, name: value}])
    fleet.fail("provision", "not on a token", keyops_keys=[{**fleet.item, "key": "pkcs11:token=a;object=b"}])

    content = tool("age-keygen")
    fleet.write(content)
    fleet.fail("provision", "set format: age", keyops_keys=[{"key": str(fleet.path), "usage": "key_agreement"}])
    files = {
        tool("age", "-r", fleet.recipients[0], data=content): "age --decrypt",
        content[:-2]: "line 3 is not a valid",
        PLUGIN: "no identity that can be archived",
    }
    for content, text in files.items():
        fleet.write(content)
        fleet.fail("provision", text)


def prepare_rotation(fleet):
    fleet.adopt(1)
    return Run("rotate", {"keyops_rotate_key_ids": fleet.key_ids}), 2


def prepare_retention(fleet):
    fleet.adopt(1)
    fleet.run("rotate", keyops_rotate_key_ids=fleet.key_ids)
    fleet.world.clock.advance(days=2)
    return Run("rotate", {"keyops_rotate_keep": "1d"}), 1


def prepare_recovery(fleet):
    fleet.lose(fleet.adopt(2)[0])
    fleet.run("request", **HOST)
    return Run("recover", HOST | fleet.approve()), 2


def prepare_generation(_fleet):
    return Run("provision"), 1


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("kind", ["kill", "second_run"])
@pytest.mark.parametrize("prepare", [prepare_generation, prepare_rotation, prepare_retention, prepare_recovery])
def test_a_run_is_interrupted_at_every_point(fleet, tmp_path, prepare, kind):
    fleet.world.variables = {"keyops_issuer": {}}
    run, count = prepare(fleet)
    kept = list_secrets(fleet.path)[:1]
    shutil.copytree(fleet.world.directory, tmp_path / "start")
    for number in itertools.count(1):
        shutil.rmtree(fleet.world.directory)
        shutil.copytree(tmp_path / "start", fleet.world.directory)
        fault = Fault(kind, number)
        fault.play(playbooks.play, fleet.world, run)
        if not fault.has_struck:
            break
        assert set(kept) <= set(list_secrets(fleet.path))
        fleet.run(run.playbook, **run.variables)
        assert len(tool("age-keygen", "-y", fleet.path).split()) == count
        assert not fleet.run("provision").changed
        assert list(fleet.path.parent.iterdir()) == [fleet.path]
    assert number > 2


def test_a_found_file_is_adopted_fixed_and_retired_with_its_copy(fleet):
    fleet.write(tool("age-keygen") + tool("age-keygen"))
    fleet.run("adopt", keyops_adopt_dir=str(fleet.world.desk / "adopt"))
    fleet.host.variables.update(yaml.safe_load((fleet.world.desk / "adopt/host1.yml").read_text()))
    content = fleet.path.read_bytes()
    fleet.run("provision")
    assert fleet.path.read_bytes() == content
    assert not fleet.audit()

    fleet.path.chmod(0o644)
    assert "not changed" not in fleet.play("audit", keyops_audit_fix=True).output
    assert fleet.path.stat().st_mode & 0o777 == 0o600

    copy = Path(shutil.copy(fleet.path, fleet.path.with_name("keys.txt.bak")))
    copy.write_bytes(content + tool("age-keygen"))
    unarchived = list_secrets(copy)[2:]
    fleet.run("retire_host", **HOST)
    assert list_secrets(fleet.path) + list_secrets(copy) == unarchived


def test_keys_that_authenticate_are_refused(fleet):
    fleet.write(b"[Interface]\nPrivateKey = " + tool("openssl", "rand", "-base64", "32"))
    fleet.fail("provision", "WireGuard key, which authenticates")

    original = fleet.path.with_name("id_ed25519")
    tool("ssh-keygen", "-t", "ed25519", "-N", "", "-f", original)
    converted = key_file.load(converted_keys.convert_file(original, fleet.path).read_bytes())
    for others in (b"", tool("age-keygen")):
        fleet.write(others + age.encode_identity(converted) + b"\n")
        fleet.fail("provision", "converted from an Ed25519 key")
    original.unlink()
    assert not fleet.simulation.ledger.observe().vault.is_archived(converted.facts.key_id)

    fleet.lose(age.encode_identity(converted))
    fleet.run("provision")


def test_the_summary_names_each_identity_that_is_recovered_into_one_file():
    rows = [{"key": "/keys.txt", "key_id": digit * 64, "changed": True} for digit in "12"]
    assert len(summarize({"a": {"__keyops_recovery": {"results": rows}}}, ["recover"])) == 2


def test_an_extended_profile_allows_identities(fleet):
    fleet.fail("provision", "extend the policy with x25519", keyops_policy="nist-sp800-57")
    rules = {"key_agreement": {"algorithms": ["x25519"]}}
    fleet.run("provision", keyops_policy={"extends": "nist-sp800-57", "usages": rules})


def test_a_stolen_identity_is_recovered_outside_its_file(fleet):
    [secret] = fleet.adopt(1)
    key_ids = fleet.key_ids
    report = fleet.run("compromise", keyops_compromised_keys=key_ids, keyops_reason="stolen").screen
    assert "keyops_recover_into" in report
    fleet.run("request", keyops_request_key_ids=key_ids, **HOST)
    request_id = fleet.simulation.read_last_id("request_id")
    agents.exchange_letters(fleet.simulation, rounds=1)
    directory = fleet.host.directory / "old-identity"
    fleet.run("recover", keyops_request_id=request_id, keyops_recover_into={"folder": str(directory)}, **HOST)
    assert list_secrets(directory / f"{key_ids[0]}.key") == [secret]
    assert secret not in list_secrets(fleet.path)


@pytest.mark.parametrize("playbook", ["apply", "archive"])
def test_an_unsupported_identity_is_a_problem_and_the_others_are_archived(fleet, playbook):
    supported = tool("age-keygen")
    fleet.write(supported + PLUGIN)
    fleet.fail(playbook, "line 4 is a plugin identity")
    assert fleet.simulation.ledger.observe().vault.is_archived(fleet.key_ids[0])

    problem_ends.check(
        "unarchived-age-identity",
        lambda added: fleet.play(playbook, **added),
        "Move that line",
        lambda _problem: fleet.write(supported),
    )


def test_a_file_that_age_refuses_is_a_problem(fleet):
    content = tool("age-keygen")
    fleet.write(codecs.BOM_UTF8 + content)
    fleet.fail("apply", "byte order mark")

    problem_ends.check(
        "malformed-age-file", lambda _added: fleet.play("apply"), "without one", lambda _problem: fleet.write(content)
    )
