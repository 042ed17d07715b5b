# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The duty archiver learns from a real server which agents have proven their keys, and which are absent."""

from __future__ import annotations

from pathlib import Path

import pytest
from rotation.removal_site import Site, advance_clock
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import NotArchivedRefused


def test_an_archiver_removes_a_key_only_while_its_agents_are_present(tmp_path: Path, monkeypatch) -> None:
    site = Site(tmp_path)
    site.declare()
    site.firm.members["office"] = ["anna", "ben"]
    anna = site.firm.people["anna"]
    with Cluster(tmp_path / "cluster", 1) as cluster:
        server = Server(cluster, [anna, site.firm.people["ben"]])
        archiver = server.log_in("archiver")

        def run_agents() -> None:
            advance_clock(monkeypatch)
            options = {"recovery_groups": site.firm.groups(), "letters_dir": str(tmp_path / "letters")}
            site.firm.controller.run("recovery_agents", vault=server.log_in("migrator"), **options)

        def prove(**options: object) -> None:
            advance_clock(monkeypatch)
            anna.prove(site.firm.path, vault=server.log_in("anna"), **options)

        site.provision(vault=archiver)
        prove()
        with pytest.raises(NotArchivedRefused, match="no proof from ben"):
            site.remove_alone(vault=archiver)
        site.firm.people["ben"].prove(site.firm.path, vault=server.log_in("ben"))
        assert site.remove_alone(vault=archiver, check_mode=True)["changed"]

        site.firm.lost = {"anna"}
        run_agents()
        with pytest.raises(NotArchivedRefused, match="anna as lost"):
            site.remove_alone(vault=archiver)

        site.firm.lost = set()
        prove()
        run_agents()
        assert site.remove_alone(vault=archiver, check_mode=True)["changed"]

        prove(on_relay=_damage_shares)
        run_agents()
        with pytest.raises(NotArchivedRefused, match=r"needs 2 agents and has 1 \(lost: anna\)"):
            site.remove_alone(vault=archiver, recovery_groups=site.firm.groups())

        prove()
        run_agents()
        assert site.remove_alone(vault=archiver)["changed"]
        assert not Path(site.keys[0]["key"]).exists()


def _damage_shares(_step: str | None, relay: dict) -> dict:
    for key in relay["keys"].values():
        key["shares"] = dict.fromkeys(key["shares"], "AAAA")
    return relay
