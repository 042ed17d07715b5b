# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A new kind of errand needs only Python: the roles' task files run it as they are."""

from dataclasses import dataclass

from plays.counted_fleet import CountedFleet
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands.errand import Answer, CaErrand
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.apply import Provision


@dataclass(frozen=True, kw_only=True)
class DrawNumber(CaErrand[dict]):
    """Get a place in the queue at a CA's host, if the CA's certificate is there."""

    path: str

    @classmethod
    def perform(cls, errands, supplies):
        is_open = supplies.play.stat(errands[0].path)["stat"]["exists"]
        return [
            Answer({"number": number, "drawn_by": supplies.play.host, "is_open": is_open})
            for number in range(len(errands))
        ]


def test_a_toy_errand_is_batched_delegated_and_answered(tmp_path, monkeypatch):
    fleet = CountedFleet(tmp_path / "fleet", 2)
    for host in fleet.names:
        fleet.add_key(host, "www", "authentication", ca_host="ca")
    replies = {}
    provision = Provision.proceed

    def provision_and_draw(routine):
        provision(routine)
        ticket = routine.run.send(DrawNumber(host="ca", label="queue", batch="queue", path=fleet.root["certificate"]))
        routine.run.wait()
        replies[routine.run.play.host] = ticket.answer.reply

    monkeypatch.setattr(Provision, "proceed", provision_and_draw)

    outcome = fleet.measure(Run("provision")).outcome

    assert outcome.succeeded, outcome.message
    assert replies["host0"] == {"number": 1, "drawn_by": "ca", "is_open": True}
    assert replies["host1"] == {"number": 2, "drawn_by": "ca", "is_open": True}
