# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A card that replaces a lost one fails its run until the former card's certificate is revoked."""

import pytest
from plays import problem_ends
from simulation.hosts import TOKEN_TLS_KEY
from simulation.player import playbooks
from simulation.player.runs import Run

pytestmark = pytest.mark.needs("softhsm2")


def test_a_new_card_fails_until_the_former_signing_key_is_reported(simulation):
    station = simulation.world.add_host("alice")
    station.add_token()
    mail = station.items["alice"]
    signing = station.add_item(TOKEN_TLS_KEY)
    for option in ("reload", "verify"):
        signing.pop(option, None)
    signing.update(usage="signature", key_owner=mail["key_owner"])
    signing["request"]["extended_key_usage"] = ["emailProtection"]
    export = {"dest": station.locate("mail"), "format": "token", "pin": signing["pin"]}
    keys = [{"key": mail["key"], "certificate": mail["certificate"]}]
    station.variables.update(keyops_exports=[{**export, "keys": keys}], keyops_remove_delivered=False)

    def play(playbook, **variables):
        simulation.settle()
        return playbooks.play(simulation.world.build_site(), Run(playbook, variables))

    first = play("issue_cards")
    assert first.succeeded, first.message
    station.delete_key(signing["key"])
    signing["lost"] = "replace"
    assert play("provision").succeeded
    del signing["lost"]

    def report_loss(problem):
        key_ids = [problem.remedies[0]["keyops_compromised_keys"]]
        outcome = play("compromise", keyops_compromised_keys=key_ids, keyops_reason="card lost")
        assert outcome.succeeded, outcome.message

    problem_ends.check("former-card-not-revoked", lambda added: play("deliver", **added), "compromise", report_loss)
    simulation.settle()
    assert len(simulation.state.revoked) == 1
