# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the playbook compromise for a key that AD CS has certified."""

from __future__ import annotations

import re
from pathlib import Path

from cryptography import x509
from issuers.adcs_server import start_adcs
from issuers.new_fleet import NewFleet, verifies
from simulation.player.runs import Run


def test_the_report_gives_the_command_whose_serial_number_ends_the_incident(tmp_path):
    vault = {"path": str(tmp_path / "vault"), "create": True}
    fleet = NewFleet(tmp_path, "web1")
    with start_adcs(tmp_path / "adcs") as adcs:
        item = fleet.declare("web1", "www", "tls_server", {"adcs": adcs.build_settings()})
        assert fleet.provision(keyops_vault=vault).succeeded
        stolen = tmp_path / "stolen.pem"
        stolen.write_text(adcs.requests[0].certificate)
        report = tmp_path / "report.txt"
        incident = {
            "keyops_compromised_certificate": str(stolen),
            "keyops_reason": "stolen",
            "keyops_compromise_report": str(report),
        }

        outcome = fleet.play(Run("compromise", incident), keyops_vault=vault)

        assert not outcome.succeeded and "keyops_revoked_by_hand" in outcome.message
        (serial,) = re.findall(r"certutil -revoke (\w+) 1", report.read_text())
        assert int(serial, 16) == x509.load_pem_x509_certificate(stolen.read_bytes()).serial_number
        assert Path(item["certificate"]).read_text().startswith(adcs.requests[1].certificate)
        assert verifies(item, {"certificate": adcs.root})

        outcome = fleet.play(Run("compromise", {**incident, "keyops_revoked_by_hand": serial}), keyops_vault=vault)
        assert outcome.succeeded, outcome.message
