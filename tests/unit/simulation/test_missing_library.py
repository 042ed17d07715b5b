# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host without pycryptodomex generates no key that it could not archive, and prepare knows which hosts need it."""

from __future__ import annotations

import pytest
from simulation.player import modules, playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import shares_combine, shares_split


@pytest.mark.parametrize("options", [{"algorithm": "ec-p256"}, {"format": "age"}])
def test_only_the_key_to_archive_is_refused(simulation, monkeypatch, options):
    host = simulation.world.add_host()
    mail, stamp = host.keys_dir / "mail.key", host.keys_dir / "stamp.key"
    host.variables["keyops_keys"] = [
        {"key": str(mail), "usage": "key_agreement", **options},
        {"key": str(stamp), "usage": "signature", "algorithm": "ec-p256"},
    ]

    def refuse(playbook, **variables):
        with monkeypatch.context() as patch:
            patch.setattr(shares_split, "Shamir", None)
            for check_mode in (True, False):
                outcome = playbooks.play(simulation.world.build_site(), Run(playbook, variables, check_mode=check_mode))
                assert "was not generated" in outcome.message and "pycryptodomex" in outcome.message

    refuse("provision")
    assert stamp.exists() and not mail.exists()

    assert playbooks.play(simulation.world.build_site(), Run("provision")).succeeded
    before = {path: path.read_bytes() for path in host.keys_dir.glob("mail*")}
    simulation.world.clock.advance(days=2)
    refuse("rotate", keyops_rotate_before=f"{times.now().date()}T00:00:00Z")
    assert {path: path.read_bytes() for path in host.keys_dir.glob("mail*")} == before


def test_no_agent_is_asked_for_a_key_that_the_host_could_not_recover(simulation, monkeypatch):
    host = simulation.world.add_host("backup")
    assert simulation.run(Run("provision")).succeeded
    (host.keys_dir / "backup.key").unlink()
    request = Run("request", {"keyops_host": "host1", "keyops_reason": "a test"})

    with monkeypatch.context() as patch:
        patch.setattr(shares_combine, "Shamir", None)
        outcome = playbooks.play(simulation.world.build_site(), request)

    assert not outcome.succeeded and "pycryptodomex" in outcome.message
    assert not simulation.world.office.list_waiting_letters()
    assert playbooks.play(simulation.world.build_site(), request).succeeded


@pytest.mark.parametrize(
    ("item", "variables", "is_needed"),
    [
        ({"purpose": "tls_server"}, {}, False),
        ({"purpose": "smime_encryption"}, {}, True),
        ({"purpose": "smime_encryption", "archive": "no"}, {}, False),
        ({"usage": "key_transport"}, {"keyops_recovery_groups": [{"name": "one", "threshold": 1}]}, False),
        ({"usage": "signature"}, {"keyops_disks": [{"device": "/dev/disk/by-label/data"}]}, True),
    ],
)
def test_prepare_fails_only_for_a_needed_library(simulation, monkeypatch, item, variables, is_needed):
    def run_command(call):
        return {"rc": int("cryptodome" in str(call.options["argv"]).lower()), "msg": "not found"}

    monkeypatch.setitem(modules._BUILTIN, "command", run_command)
    host = simulation.world.add_host()
    host.variables.update(variables, keyops_keys=[{"key": str(host.keys_dir / "a.key"), **item}])
    outcome = playbooks.play(simulation.world.build_site(), Run("prepare"))
    assert outcome.succeeded != is_needed, outcome.message
    assert ("cannot be archived without pycryptodomex" in outcome.message) == is_needed
