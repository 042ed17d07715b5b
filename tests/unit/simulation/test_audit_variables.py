# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variables of the role audit: wrong values are refused, and each host gets the steps that it asks for."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from plays.counted_fleet import CountedFleet
from simulation.player.runs import Run


@pytest.fixture
def fleet(tmp_path: Path) -> CountedFleet:
    fleet = CountedFleet(tmp_path / "fleet", 2)
    for host in fleet.names:
        fleet.add_key(host, "web", "signature", ca_host="ca")
    assert fleet.measure(Run("provision")).outcome.succeeded
    fleet.shared.update(keyops_audit_fail_at="never", keyops_audit_dir=str(tmp_path / "audit"))
    return fleet


def read_findings(fleet: CountedFleet, kind: str) -> dict[str, dict]:
    audit = json.loads(Path(fleet.shared["keyops_audit_dir"], "audit.json").read_text())
    return {finding["host"]: finding for finding in audit["findings"] if finding["id"] == kind}


def list_unaudited_hosts(fleet: CountedFleet) -> set[str]:
    return set(read_findings(fleet, "KL026"))


def test_a_wrong_setting_of_the_fleet_is_refused_before_any_scan(fleet: CountedFleet) -> None:
    outcome = fleet.measure(Run("audit", {"keyops_audit_fail_at": "severe"})).outcome

    assert "keyops_audit_fail_at must be one of info, low," in outcome.failures[0]["msg"]
    assert "private_key_info" not in outcome.output

    outcome = fleet.measure(Run("audit", {"keyops_audit_expiring_within": "soon"})).outcome

    assert "keyops_audit_expiring_within: 'soon' is not a valid period" in outcome.failures[0]["msg"]


def test_a_wrong_value_fails_only_its_host_and_is_not_shown(fleet: CountedFleet) -> None:
    fleet.hosts["host1"].update(
        keyops_audit_tokens=["secret-pin"], keyops_audit_fix="perhaps", keyops_audit_search="max_seconds=5"
    )

    outcome = fleet.measure(Run("audit")).outcome

    [failure] = outcome.failures
    assert (failure["host"], failure["error_class"]) == ("host1", "OptionError")
    assert "keyops_audit_tokens must be a list of dictionaries" in failure["msg"]
    assert "keyops_audit_fix must be true or false" in failure["msg"]
    assert "keyops_audit_search must be a dictionary" in failure["msg"]
    assert "secret-pin" not in outcome.screen
    assert "_audit" not in failure
    finding = read_findings(fleet, "KL026")["host1"]
    assert finding["detail"].startswith("keyops_audit_")
    assert finding["remedy"].startswith("Correct the variable")
    assert list_unaudited_hosts(fleet) == {"host1"}


def test_a_failed_scan_is_only_a_finding(fleet: CountedFleet) -> None:
    fleet.hosts["host1"]["keyops_audit_search"] = {"max_seconds": "many"}
    fleet.hosts["host0"]["keyops_audit_search"] = {"max_file": 5}
    fleet.hosts["ca"]["keyops_audit_paths"] = [str(fleet.directory / "absent")]

    assert fleet.measure(Run("audit")).outcome.succeeded
    findings = read_findings(fleet, "KL026")
    assert set(findings) == {"host0", "host1"}
    assert "keyops_audit_search.max_file." in findings["host0"]["detail"]
    assert " _files" not in findings["host0"]["detail"]
    assert "keyops_audit_search" in findings["host1"]["detail"]
    assert read_findings(fleet, "KL027")["ca"]["remedy"].startswith("Correct the path")


def test_a_later_host_gets_the_steps_that_only_it_asks_for(fleet: CountedFleet) -> None:
    """This needs the real strategy, which evaluates ``run_once``. Only the play's variables tell the hosts apart."""
    fleet.hosts["ca"]["keyops_audit_paths"] = [str(fleet.directory / "ca")]
    keys = {"ca": Path(fleet.root["key"]), "host1": fleet.directory / "host1/web.key"}
    for key in keys.values():
        key.chmod(0o644)
    is_last = "inventory_hostname == 'host1'"
    token = {"module": str(fleet.directory / "absent.so"), "token": "absent"}
    variables = {
        "keyops_audit_fix": f"{{{{ {is_last} }}}}",
        "keyops_audit_verdict": f"{{{{ {is_last} }}}}",
        "keyops_audit_tokens": f"{{{{ [{token}] if inventory_hostname == 'host0' else [] }}}}",
        "keyops_audit_fail_at": "info",
    }
    play = {"hosts": list(fleet.hosts), "gather_facts": False, "vars": variables, "roles": ["keyops.lifecycle.audit"]}
    (fleet.directory / "audit.yml").write_text(json.dumps([play]))
    shared = {**fleet.shared, "ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (fleet.directory / "hosts.json").write_text(json.dumps({"all": {"hosts": fleet.hosts, "vars": shared}}))

    command = ["ansible-playbook", "-i", "hosts.json", "audit.yml"]
    done = subprocess.run(command, cwd=fleet.directory, capture_output=True, text=True, check=False, timeout=300)

    assert "tokens.yml for host0\n" in done.stdout, done.stdout
    assert keys["ca"].stat().st_mode & 0o077, done.stdout
    assert not keys["host1"].stat().st_mode & 0o007, done.stdout
    assert "The audit failed because a finding reaches" in done.stdout


@pytest.mark.full
def test_a_host_whose_keys_are_no_dictionaries_fails(fleet: CountedFleet) -> None:
    fleet.hosts["host1"]["keyops_keys"] = ["web.key"]
    shared = {**fleet.shared, "ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (fleet.directory / "hosts.json").write_text(json.dumps({"all": {"hosts": fleet.hosts, "vars": shared}}))

    command = ["ansible-playbook", "-i", "hosts.json", "keyops.lifecycle.audit", "--limit", "host0,host1"]
    done = subprocess.run(command, cwd=fleet.directory, capture_output=True, text=True, check=False, timeout=300)

    assert done.returncode == 2, done.stdout
    assert "keyops_keys must be a list of dictionaries" in done.stdout
    assert list_unaudited_hosts(fleet) == {"host1"}
