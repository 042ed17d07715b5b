# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Without any one stanza of its duty's policy, a report fails with the remedy, or is refused nothing that it needs."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from unittest import mock

import pytest
from simulation.clock import Clock
from simulation.player.runs import Outcome
from simulation.world import World
from vaults.openbao_cluster import Cluster
from vaults.openbao_fleet import ServerFleet, read_key_id
from vaults.openbao_scans import forbid_scans
from vaults.reporting_runs import REPORTS, Report, has_failed_with_remedy

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import openbao

pytestmark = pytest.mark.full

_STANZA = re.compile(r'path "keyops/\S+" {[^}]+}')


@pytest.fixture(name="fleet", scope="module")
def _fleet(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerFleet]:
    """A healthy fleet with one archived key, which is under a legal hold."""
    directory = tmp_path_factory.mktemp("rights")
    clock = Clock()
    with Cluster(directory / "cluster", 1) as cluster, clock.install():
        fleet = ServerFleet(World(directory, clock), cluster)
        host = fleet.world.add_host("mail")
        fleet.succeed("archiver", "provision")
        for agent in fleet.world.office.list_current():
            agent.files.prove(fleet.world.vault_path, vault=fleet.server.log_in(agent.name))
        key_ids = [read_key_id(item) for item in host.items.values()]
        fleet.succeed("restorer", "hold", keyops_decision_keys=key_ids, keyops_reason="a lawsuit")
        yield fleet


@pytest.mark.parametrize("may_scan", [False, True], ids=["unscanned", "scanned"])
@pytest.mark.parametrize("report", REPORTS, ids=lambda report: report.playbook)
def test_a_report_fails_if_a_missing_stanza_causes_a_refusal(
    fleet: ServerFleet, report: Report, may_scan: bool
) -> None:
    path = f"sys/policies/acl/keyops-{report.duty}"

    def play(policy: str) -> tuple[Outcome, set[tuple[str, str]]]:
        """Run the report under a policy. Return its outcome, and the action and path of each refusal."""
        fleet.cluster.root("PUT", path, {"policy": policy})
        duty = "archiver" if report.playbook in ("compromise", "retire_host") else report.duty
        with mock.patch.object(openbao, "build_policy_error", wraps=openbao.build_policy_error) as refuse:
            outcome = fleet.play(duty, report.playbook, report.check_mode, **report.variables)
        return outcome, {call.args for call in refuse.call_args_list}

    with contextlib.nullcontext() if may_scan else forbid_scans(fleet.cluster, report.duty):
        complete = fleet.cluster.root("GET", path)["data"]["policy"]
        # The auditor may not list the key locations, and the archiver of retire_host may not read ciphertext.
        outcome, refused_by_design = play(complete)
        assert outcome.succeeded, outcome.message
        results = {stanza: play(complete.replace(stanza, "")) for stanza in _STANZA.findall(complete)}
        fleet.cluster.root("PUT", path, {"policy": complete})

    assert not all(outcome.succeeded for outcome, _refused in results.values())
    for stanza, (outcome, refused) in results.items():
        is_unaffected = outcome.succeeded and refused <= refused_by_design
        assert is_unaffected or has_failed_with_remedy(outcome), stanza


@pytest.mark.parametrize("duty", ["archiver", "restorer", "auditor", "migrator"])
def test_check_vault_refuses_a_policy_that_lacks_a_path(fleet: ServerFleet, duty: str) -> None:
    path = f"sys/policies/acl/keyops-{duty}"
    complete = fleet.cluster.root("GET", path)["data"]["policy"]
    fleet.succeed(duty, "check_vault", keyops_duty=duty)

    for missing in ("keyops/config", "keyops/data/holds/*", "keyops/data/places/*", "sys/capabilities-self"):
        fleet.cluster.root("PUT", path, {"policy": complete.replace(f'"{missing}"', '"unused"')})
        outcome = fleet.play(duty, "check_vault", keyops_duty=duty)
        fleet.cluster.root("PUT", path, {"policy": complete})
        assert has_failed_with_remedy(outcome), missing
        assert missing in outcome.message
