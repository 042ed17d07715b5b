# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which steps share a call, and what remains of a call that fails."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    csr,
    disk_keys,
    key_archive,
    key_certificate,
    private_key,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.batch_connection import (
    WriteAbandoned,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning.provisioning_connection import (
    ProvisioningConnection,
)

KEYS = [{"key": "/a.key"}]
DISK = {"device": "/dev/vdb", "passphrase": "secret", "key_file": None, "retired": False}


class Host:
    """Answers batches as the flow does. The steps in ``failing`` fail."""

    def __init__(self):
        self.failing = set()
        self.batches = []
        self.options = []

    def send(self, step, relay, _predicting, **options):
        self.options.append(options)
        if step != "steps":
            return HostReply(False, [], [], {})
        self.batches.append([part["step"] for part in (*relay["steps"], *relay["inspections"])])
        replies = []
        for part in relay["steps"]:
            replies.append(self._answer(part))
            if replies[-1].get("failed"):
                break
        inspections = [self._answer(part) for part in relay["inspections"]]
        volumes = [disk["device"] for disk in options["disks"]]
        return HostReply(False, [], {"replies": replies, "inspections": inspections, "volumes": volumes}, {})

    def _answer(self, part):
        if part["step"] in self.failing:
            return {"failed": True, "msg": "the disk is full", "error_class": "FileError"}
        message = Message("renewal-is-due", f"{part['step']} {len(self.batches)}")
        return {"changed": False, "results": [len(self.batches)], "relay": None, "messages": [message.dump()]}


@pytest.fixture(name="host")
def _host():
    return Host()


@pytest.fixture(name="connection")
def _connection(host):
    return ProvisioningConnection(host.send, [DISK])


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
    assert carried == [
        {"generate": KEYS, "disks": [{**DISK, "passphrase": None}]},
        {"archive": KEYS},
        {"disks": [DISK]},
    ]
    assert host.options[-1]["other_keys"] == host.options[-1]["generate"] == []
    assert connection.volumes == ["/dev/vdb"]


def test_a_reply_that_omits_a_step_is_refused():
    silent = HostReply(False, [], {"replies": [], "inspections": [], "volumes": []}, {})
    connection = ProvisioningConnection(lambda *_step, **_options: silent, [])
    with pytest.raises(FormatError, match="malformed"):
        connection.call(private_key.PROVISION, None, keys=KEYS)


def test_only_the_latest_messages_of_an_inspection_are_kept_for_its_user(connection, reported):
    inspection = connection.attach(key_certificate.INSPECT, None, KEYS)
    connection.call(key_certificate.WRITE, {}, keys=KEYS)
    connection.call(key_certificate.WRITE, {}, keys=KEYS)
    assert [message.cause for message in reported] == ["write 1", "write 2"]
    assert [message.cause for message in inspection.reply.messages] == ["look 2"]
