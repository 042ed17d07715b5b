# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Nobody makes an old share go that is still needed: neither a forged revision nor a requester who lies."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents.changing_office import Office, prove
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import RecordMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, periods, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import decision_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.decision_statement import Target
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.new_revisions import (
    build_recorded_agent,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    current_revisions,
    decisions,
    records,
    stored_shares,
)


def test_a_forged_revision_makes_nobody_s_share_go(tmp_path):
    """The leaving agent has named its successor, and somebody writes the revision before the successor takes over."""
    office = Office(tmp_path)
    leaving, second, third = office.scene.agents
    successor = office.enrol("dora")
    leaving.hand_over(office.scene.vault_path, successor)
    office.scene.generate(office.host, "other.key")
    others = {"name": "others", "threshold": 2, "agents": [successor.option(), second.option()]}
    office.scene.archive(office.host, "other.key", recovery_groups=[others])
    prove(office, successor)
    for agent in (second, third):
        agent.make_post_quantum_key()
    office.controller.run("share_protection", recovery_groups=office.scene.groups())
    forged = b"not the share"
    option = groups.parse_groups(
        [{**office.scene.groups()[0], "agents": [successor.option(), second.option()]}], 2, times.now()
    )
    with office.open() as vault:
        recipient = stored_shares.read_recipient(successor.option()["post_quantum_certificate"], "x", times.now())
        for key_id in office.key_ids:
            (genuine,) = records.read_revisions(vault, [key_id])[key_id]
            old = genuine.groups[0].agents[0]
            share = canonical.hash_bytes(forged)
            new = build_recorded_agent(option[0].agents[0], b"", old.share_digest, share)
            vault.create(
                stored_shares.add_layers({paths.share(new.agent_id, share): forged}, {new.agent_id: recipient})
            )
            group = replace(genuine.groups[0], agents=(new, *genuine.groups[0].agents[1:]))
            story.add_record(vault, replace(genuine, groups=(group,)))
        sound, present = current_revisions.read_valid_and_current(vault, office.key_ids)
        assert [len(present[key_id]) for key_id in office.key_ids] == [1, 1], "the forged ones alone count as present"
        names = {key_id: {agent.share for item in sound[key_id] for agent in item.groups[0].agents} for key_id in sound}
        targets = [Target(key_id, "mail1", tuple(sorted(names[key_id])), 0) for key_id in office.key_ids]
    for decision_id in (office.ask(), make_decision(office, targets)):
        office.approve(decision_id, successor, second, third)
        office.destroy(decision_id)
        assert len(office.list_plain(leaving)) == 2


def make_decision(office, targets):
    """A decision of a requester who names what it likes."""
    expires = times.format_time(times.now() + periods.parse_duration("1h", "x"))
    certificate = host_side.openssl("x509", "-in", office.scene.folder / "office.pem", "-outform", "DER")
    made = decision_statement.build("protect", targets, "a test", expires, certificate)
    key = read_private_key(str(office.scene.folder / "office.key"), None, "x")
    decision_id, envelope = made.compute_id(), made.sign(key)
    with office.open() as vault:
        decisions.create(vault, decision_id, envelope, targets)
    return decision_id


def test_a_decision_names_shares_of_its_keys_and_nothing_else(tmp_path):
    office = Office(tmp_path)
    office.replace(0, "dora")
    with office.open(True) as vault:
        sound, _present = current_revisions.read_valid_and_current(vault, office.key_ids)
    first, second = (sound[key_id][0].groups[0].agents[0].share for key_id in office.key_ids)
    swapped = [Target(key_id, "mail1", (share,), 0) for key_id, share in zip(office.key_ids, (second, first))]
    with pytest.raises(RecordMismatch):
        office.approve(make_decision(office, swapped), office.scene.agents[0])
