# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which steps share a call, and what remains of a call that fails."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    applied_keys,
    csr,
    disk_keys,
    key_archive,
    key_certificate,
    private_key,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.batch_connection import (
    BatchConnection,
    WriteAbandoned,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.batch_steps import StepCall

KEYS = [{"key": "/a.key"}]
DISK = {"device": "/dev/vdb", "passphrase": "secret", "key_file": None, "retired": False}
ARCHIVE_SETTINGS = {"key_owner": "owner"}


def build_reply(replies=(), inspections=(), volumes=()):
    answers = {"replies": list(replies), "inspections": list(inspections), "volumes": list(volumes)}
    return HostReply(False, [], {**answers, "overtaken": [], "fingerprints": {}}, {})


class Host:
    """Answers batches as the flow does. The steps in ``failing`` fail, and those in ``changing`` change something."""

    def __init__(self):
        self.failing = set()
        self.changing = set()
        self.batches = []
        self.steps = []
        self.options = []

    def send(self, step, relay, _predicting, **options):
        self.options.append(options)
        if step != applied_keys.BATCH.name:
            return HostReply(False, [], [], {})
        self.batches.append([part["step"] for part in (*relay["steps"], *relay["inspections"])])
        self.steps += relay["steps"]
        replies = []
        for part in relay["steps"]:
            replies.append(self._answer(part))
            if replies[-1].get("failed"):
                break
        inspections = [self._answer(part) for part in relay["inspections"]]
        volumes = [disk["device"] for disk in options["disks"]]
        return build_reply(replies, inspections, volumes)

    def _answer(self, part):
        if part["step"] in self.failing:
            return {"failed": True, "msg": "the disk is full", "error_class": "FileError"}
        message = Message("renewal-is-due", f"{part['step']} {len(self.batches)}")
        changed = part["step"] in self.changing
        return {"changed": changed, "results": [len(self.batches)], "relay": None, "messages": [message.dump()]}


@pytest.fixture(name="host")
def _host():
    return Host()


@pytest.fixture(name="connection")
def _connection(host):
    return BatchConnection(host.send, [DISK], lambda: ARCHIVE_SETTINGS)


def test_a_queued_write_precedes_the_next_step_and_is_sent_once(host, connection):
    connection.queue(key_archive.RECEIPT, {"receipts": []}, keys=[])
    assert not host.batches
    connection.call(key_certificate.WRITE, {}, keys=KEYS)
    connection.send_queued()
    assert host.batches == [["receipt", "write"]]


def test_a_failed_queued_write_fails_the_call(host, connection):
    host.failing = {"receipt"}
    connection.queue(key_archive.RECEIPT, {"receipts": []}, keys=[])
    with pytest.raises(HostFailed, match="the disk is full"):
        connection.call(key_certificate.WRITE, {}, keys=KEYS)


@pytest.mark.parametrize(("failing", "repeated"), [("receipt", ["receipt", "ask"]), ("write_drafts", ["ask"])])
def test_only_the_unwritten_receipts_outlast_abandoned_drafts(host, connection, failing, repeated):
    host.failing = {failing}
    connection.queue(key_archive.RECEIPT, {"receipts": []}, keys=[])
    connection.queue_tentative(csr.WRITE_DRAFTS, {}, keys=KEYS)
    with pytest.raises(WriteAbandoned):
        connection.call(key_certificate.WRITE, {}, keys=KEYS)

    host.failing = set()
    connection.call(csr.WRITE_IF_CONFIRMED, None, keys=KEYS)
    assert host.batches[-1] == repeated


@pytest.mark.parametrize("is_stable", [True, False])
def test_another_step_outdates_an_inspection_unless_it_is_stable(host, connection, is_stable):
    inspection = connection.attach(key_certificate.INSPECT, None, KEYS, [private_key.PROVISION], is_stable)
    connection.call(private_key.PROVISION, None, keys=KEYS)
    assert inspection.reply.results == [1]
    connection.call(key_archive.SEAL, {}, keys=KEYS)
    assert host.batches == [[None, "look"], ["seal"]]
    assert (inspection.reply is not None) is is_stable


def test_a_failed_inspection_fails_no_step_and_a_detached_one_ends(host, connection):
    host.failing = {"look"}
    inspection = connection.attach(key_certificate.INSPECT, None, KEYS)
    connection.call(private_key.PROVISION, None, keys=KEYS)
    assert str(inspection.failure) == "the disk is full"
    assert inspection.detach() is None
    connection.call(private_key.PROVISION, None, keys=KEYS)
    assert host.batches == [[None, "look"], [None]]


def test_a_call_carries_only_the_secrets_that_it_needs(host, connection):
    connection.call(private_key.PROVISION, None, keys=KEYS)
    connection.call(key_archive.SEAL, {}, keys=KEYS)
    connection.call(disk_keys.GENERATE, {}, disks=[DISK])

    carried = [{name: value for name, value in options.items() if value} for options in host.options]
    assert carried == [{"disks": [{**DISK, "passphrase": None}]}, {}, {"disks": [DISK]}]
    for options in host.options:
        assert options["keys"] is options["certify"] is options["archive"] is None
    assert [step["options"] for step in host.steps] == [{"keys": KEYS}, {**ARCHIVE_SETTINGS, "keys": KEYS}]
    assert connection.volumes == ["/dev/vdb"]


def test_an_issuer_is_never_sent(host, connection):
    connection.call(key_certificate.WRITE, {}, keys=[{"key": "/a.key", "issuer": {"pki": {"token": "secret"}}}])
    assert host.steps[0]["options"] == {"keys": [{"key": "/a.key", "issuer": None}]}


def test_a_reply_that_omits_a_step_is_refused():
    connection = BatchConnection(lambda *_step, **_options: build_reply(), [], dict)
    with pytest.raises(FormatError, match="malformed"):
        connection.call(private_key.PROVISION, None, keys=KEYS)


def test_only_the_latest_messages_of_an_inspection_are_kept_for_its_user(connection, reported):
    inspection = connection.attach(key_certificate.INSPECT, None, KEYS)
    connection.call(key_certificate.WRITE, {}, keys=KEYS)
    connection.call(key_certificate.WRITE, {}, keys=KEYS)
    assert [message.cause for message in reported] == ["write 1", "write 2"]
    assert [message.cause for message in inspection.reply.messages] == ["look 2"]


def observe(connection):
    """Make a first call, in which the host also predicts the generation and inspects the certificates."""
    generation = StepCall(private_key.PROVISION, None, {"keys": KEYS}, predicting=True)
    connection.foresee([generation, StepCall(key_certificate.INSPECT, None, {"keys": KEYS})])
    connection.call(key_archive.SEAL, {}, keys=KEYS)


@pytest.mark.parametrize("relay", [None, {"announce": True}])
def test_a_call_that_is_foreseen_to_change_nothing_is_not_made(host, connection, reported, relay):
    observe(connection)
    assert [message.cause for message in reported] == ["seal 1"]

    inspection = connection.attach(key_certificate.INSPECT, None, KEYS)
    reply = connection.call(private_key.PROVISION, relay, keys=KEYS)

    assert host.batches == [["seal", None, "look"]]
    assert reply.results == inspection.reply.results == [1]
    assert [message.cause for message in reported] == ["seal 1", "None 1"]


@pytest.mark.parametrize("prediction", ["changing", "failing"])
def test_a_step_that_is_foreseen_to_change_something_or_to_fail_runs(host, connection, prediction):
    getattr(host, prediction).add(private_key.PROVISION.name)
    observe(connection)
    host.failing = set()
    assert connection.call(private_key.PROVISION, None, keys=KEYS).results == [2]


@pytest.mark.parametrize(("relay", "keys"), [(None, [{"key": "/b.key"}]), ({"lost": []}, KEYS)])
def test_a_foreseen_answer_serves_no_other_question(connection, relay, keys):
    observe(connection)
    assert connection.call(private_key.PROVISION, relay, keys=keys).results == [2]


def test_a_call_is_made_for_a_queued_write_or_an_unforeseen_inspection(host, connection):
    observe(connection)
    connection.queue(key_archive.RECEIPT, {"receipts": []}, keys=[])
    connection.call(private_key.PROVISION, None, keys=KEYS)
    connection.attach(key_certificate.INSPECT, None, [{"key": "/b.key"}])
    connection.call(private_key.PROVISION, None, keys=KEYS)
    assert host.batches[1:] == [["receipt", None], [None, "look"]]


@pytest.mark.parametrize(
    "preparation",
    [
        {"directories": ["/keys"]},
        {"publish": {"/staged.key": "/a.key"}},
        {"certificates": {"/a.key": "/a.pem"}},
        {"new_keys": [{"hold_replacement": True}]},
    ],
)
def test_a_call_is_made_for_its_preparation(connection, preparation):
    observe(connection)
    connection.preparation = preparation
    assert connection.call(private_key.PROVISION, None, keys=KEYS).results == [2]


def test_a_change_of_the_host_outdates_what_was_foreseen(host, connection):
    observe(connection)
    host.changing = {"write"}
    connection.call(key_certificate.WRITE, {}, keys=KEYS)
    assert connection.call(private_key.PROVISION, None, keys=KEYS).results == [3]


def test_a_foreseen_answer_serves_unaltered_until_it_is_forgotten(connection):
    observe(connection)
    connection.call(private_key.PROVISION, None, keys=KEYS).results.clear()
    assert connection.call(private_key.PROVISION, None, keys=KEYS).results == [1]
    connection.forget_foreseen()
    assert connection.call(private_key.PROVISION, None, keys=KEYS).results == [2]
