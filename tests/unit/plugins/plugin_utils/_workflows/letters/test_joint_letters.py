# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One letter and one code for several recovery requests, and the attacks on them (docs/threat-model.md, "Letters")."""

from __future__ import annotations

import datetime
import re
import shutil
from dataclasses import replace

import pytest
from agents import company
from agents.post import Post
from click.testing import CliRunner

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import QuorumNotReached
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import (
    Letter,
    hash_contents,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import (
    armour,
    joint_letters,
    request_letters,
)
from keyops_agent import cli

#: By key owner, the person who is to get the key.
_RECIPIENTS = {"ada": "ada", "bob": "bob", "former-bob": "bob"}


def read_message(path):
    return armour.join_parts(armour.read_parts(armour.LETTER, str(path)))


class Order:
    """Three requests for two people, with their joint letters."""

    def __init__(self, firm):
        self.firm = firm
        self.post = Post(firm)
        self.station = firm.scene.machine("station")
        for suffix in ("key", "pem"):
            officer = firm.people["anna"].folder.parent / f"officer.{suffix}"
            shutil.copy(officer, self.station.folder / f"requester.{suffix}")
        self.request_ids = {}
        for days, (owner, person) in enumerate(_RECIPIENTS.items(), start=1):
            host = firm.scene.machine(owner)
            firm.key_ids[owner] = firm.scene.generate(host)
            firm.scene.archive(host, key_owner=owner, recovery_groups=firm.groups())
            self.request_ids[owner] = self.request(owner, person, days)
        self.code = spoken_code.format_code(spoken_code.hash_requests(self.request_ids.values()))
        self.post.codes["the requester"] = self.code
        self.join()

    def request(self, owner, person, days=1):
        (self.station.folder / person).mkdir(mode=0o700, exist_ok=True)
        keys = [{"key_id": self.firm.key_ids[owner], "key": str(self.station.folder / person / f"{owner}.key")}]
        reason = f"For {person}" if owner == person else f"CAUTION. For {person}"
        return self.firm.scene.ask(
            self.station, [], owner, keys=keys, reason=reason, expires_in=f"{days}d", letters=True
        )

    def join(self, *further_ids, check_mode=False):
        with open_vault({"path": str(self.firm.path)}) as vault:
            return request_letters.write_joint(vault, [*self.request_ids.values(), *further_ids], None, check_mode)[0]

    def list_files(self, agent=""):
        return sorted(self.post.outbox.parent.glob(f"joint/{agent}*"))

    def answer(self, agent, *arguments):
        answered = self.post.answer(self.list_files(agent), *arguments)
        self.post.deliver(answered.replies)
        return answered

    def answer_in_vault(self, *arguments):
        login = self.post.desk / "vault.yml"
        login.write_text(f"keyops_vault: {{path: {self.firm.path}}}")
        options = ["--vault", str(login), "--dir", str(self.firm.people["anna"].folder)]
        return CliRunner().invoke(cli.main, ["answer", *arguments, *options], f"{self.code}\n", catch_exceptions=False)

    def recover(self, owner):
        name = f"{_RECIPIENTS[owner]}/{owner}.key"
        self.firm.scene.recover(self.station, self.request_ids[owner], self.firm.key_ids[owner], name, letters=True)

    def list_approved(self):
        self.post.run()
        with open_vault({"path": str(self.firm.path)}) as vault:
            return [owner for owner in _RECIPIENTS if activity.read_approvals(vault, self.request_ids[owner])]


@pytest.fixture(name="order")
def _order(people, tmp_path):
    return Order(company.Company(tmp_path, people))


def test_joint_and_single_letters_form_a_quorum_and_no_file_remains(order):
    answered = order.answer("anna")
    assert answered.exit_code == 0 and len(answered.replies) == 1
    assert re.search(r"Key owner former-bob:\n.*\nReason: CAUTION. For bob", answered.output)
    assert order.code not in answered.output
    for path in order.post.outbox.glob("ben-*"):
        header = read_message(path).header
        assert b"keyops-letter/1" in header
        order.post.codes["the requester"] = Letter.parse(header).step.subject_id
        order.post.deliver(order.post.answer([path]).replies)

    for owner in _RECIPIENTS:
        order.recover(owner)

    assert not list(order.post.outbox.parent.glob("*/*"))


def test_a_person_is_left_out_with_all_their_owners_and_can_be_approved_later(order):
    files = order.list_files()
    order.post.run()
    assert not order.join().changed
    assert order.join("0" * 64, check_mode=True).changed
    assert order.list_files() == files
    for owners in (["bop"], ["ada", "bob"]):
        refused = order.answer("anna", *(f"--leave-out={owner}" for owner in owners))
        assert refused.exit_code == 1 and not refused.replies

    assert order.answer("anna", "--leave-out", "bob").output.count("LEFT OUT") == 2
    assert order.list_approved() == ["ada"]
    assert "asks you for 2" in order.answer("anna").output
    assert order.list_approved() == list(_RECIPIENTS)
    assert not order.list_files("anna")


def test_a_changed_joint_letter_is_not_signed(order):
    message = read_message(*order.list_files("anna"))
    joint = Letter.parse(message.header)
    singles = joint_letters.extract(message)
    earlier = set(order.post.outbox.glob("anna-*"))
    added_id = order.request("ada", "thief")
    added = read_message(*set(order.post.outbox.glob("anna-*")) - earlier)
    first = Letter.parse(singles[0].header)
    listed = joint.step.request_ids
    other_step = replace(singles[0], header=replace(first, step=replace(first.step, name="decide")).dump())
    objects = {
        **added.objects,
        paths.recovery_request(first.step.subject_id): added.objects[paths.recovery_request(added_id)],
    }
    disguised = armour.Message(replace(first, contents=hash_contents(objects)).dump(), objects)
    # The listed IDs, the enclosed letters, and whether only the code reveals the attack.
    attacks = {
        "added": ((*listed, added_id), [*singles, added], True),
        "exchanged": ((*listed[1:], added_id), [added], True),
        "unlisted": (listed, [*singles, added], False),
        "under a listed ID": (listed, [disguised], False),
        "another step": (listed, [other_step], False),
        "another agent": (listed, joint_letters.extract(read_message(*order.list_files("ben"))), False),
        "nested": (listed, [message], False),
        "empty": (listed, [], False),
    }
    for name, (request_ids, enclosed, needs_code) in attacks.items():
        forged = joint_letters.enclose(replace(joint, step=replace(joint.step, request_ids=request_ids)), enclosed)
        answered = order.post.answer(armour.write(armour.LETTER, forged, str(order.post.desk / "forged"), ""))
        assert answered.exit_code == 1 and not answered.replies, name
        assert ("does not match the code" in answered.output) == needs_code, name


def test_the_code_covers_complete_ids_and_is_no_single_requests_code():
    first, second = "a" * 64, "b" * 64
    sets = ([first], [first, second], [first, second[:-1] + "c"])
    assert len({spoken_code.format_code(digest) for digest in (first, *map(spoken_code.hash_requests, sets))}) == 4


def test_a_joint_letter_in_the_vault_is_answered_only_without_a_planted_request(order):
    order.join(order.request("ada", "thief"))
    (planted_id,) = re.findall(r"(?m)^[0-9a-f]{12}", order.answer_in_vault().output)
    assert "does not match the code" in order.answer_in_vault(planted_id).output
    assert not order.list_approved()

    assert order.join().changed
    answered = order.answer_in_vault(order.answer_in_vault().output[:12])

    assert answered.exit_code == 0, answered.output
    assert "several" not in order.answer_in_vault().output
    assert order.list_approved() == list(_RECIPIENTS)


def test_an_expired_request_holds_up_no_other(order, monkeypatch):
    later = times.now() + datetime.timedelta(hours=30)
    monkeypatch.setattr(times, "now", lambda: later)

    answered = order.answer("anna")

    assert answered.exit_code == 1 and "The keys of ada cannot be approved" in answered.output
    assert order.list_approved() == ["bob", "former-bob"]


def test_an_objection_stays_in_the_inbox_when_the_other_replies_in_its_file_are_stored(order, monkeypatch):
    order.answer("anna", "--leave-out", "bob")
    with pytest.raises(QuorumNotReached):
        order.recover("ada")
    later = times.now() + datetime.timedelta(minutes=1)
    monkeypatch.setattr(times, "now", lambda: later)
    order.answer("anna", "--decline", "wrong station")

    for owner in ("bob", "former-bob"):
        with pytest.raises(QuorumNotReached):
            order.recover(owner)
    with pytest.raises(QuorumNotReached, match="approved, and then DECLINED"):
        order.recover("ada")
