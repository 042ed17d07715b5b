# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status and the audit name hosts that the inventory lacks, even if the vault has no archive."""

from pathlib import Path

from plays.counted_fleet import CountedFleet
from simulation.player.runs import Run


def run(fleet: CountedFleet, playbook: str, **options: str) -> str:
    outcome = fleet.measure(Run(playbook, **options)).outcome
    assert outcome.succeeded, outcome.message
    return outcome.screen


def test_only_hosts_outside_the_inventory_are_named_and_no_command_retires_them(tmp_path: Path) -> None:
    fleet = CountedFleet(tmp_path / "fleet", 3)
    run(fleet, "provision", limit="ca")
    items = [fleet.add_key(host, "web", "signature") for host in fleet.names]
    for option in ("certificate", "request", "issuer"):
        del items[2][option]
    run(fleet, "provision")
    for playbook in ("status", "audit"):
        assert "retire_host" not in run(fleet, playbook, limit="host0,localhost")

    del fleet.hosts["host1"], fleet.hosts["host2"]
    status = run(fleet, "status")
    audit = run(fleet, "audit")
    assert "host1: 1 certificate(s) until" in status
    assert "host2: 1 signing key(s) without a certificate" in status
    assert "host1, host2" in audit
    for screen in (status, audit):
        assert "another job slice" in screen
        assert "keyops_host=" not in screen
