# SPDX-License-Identifier: GPL-3.0-or-later

"""Which agents have a vote."""

from __future__ import annotations

import ssl

import pytest
from key_files.made_keys import create_key_and_certificate

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import RecordedAgent, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.codec import Statement


def create_agent(directory, name, agent_id):
    certificate = directory / f"{name}.pem"
    create_key_and_certificate(directory / f"{name}.key", certificate, name, "EC:P-256", "digitalSignature")
    return RecordedAgent(name, agent_id, b"", ssl.PEM_cert_to_DER_cert(certificate.read_text()))


@pytest.mark.parametrize("named_key", ["encryption", "signing"])
def test_an_agent_has_no_vote_if_either_of_their_keys_is_excluded(tmp_path, named_key):
    anna, ben = create_agent(tmp_path, "anna", "a" * 64), create_agent(tmp_path, "ben", "b" * 64)
    key_ids = {"encryption": ben.agent_id, "signing": key_id_of_certificate(ben.signing_certificate)}
    poll = quorum.Poll(Statement, purpose={}, excluded=[key_ids[named_key]], envelopes={})

    tally = quorum.count_votes(RecordedGroup("office", 2, "", (anna, ben)), poll, granted=[anna, ben])
    assert list(tally.votes) == [anna]
    assert not tally.has_quorum
