# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The examples of docs/reference/policy.md have the effects that the page describes."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml
from auditing import gathered_facts as made
from cryptography.hazmat.primitives.asymmetric import rsa
from jinja2.nativetypes import NativeEnvironment
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyRefused

PAGE = Path(__file__).parents[6] / "docs/reference/policy.md"
RULES, EXCEPTION, ACCEPTANCE = re.findall(r"^```yaml\n(.*?)^```$", PAGE.read_text(), re.DOTALL | re.MULTILINE)


def read_final_policy(host: str) -> dict:
    """Return the policy with the page's exception, as Ansible evaluates it for a host."""
    policy = yaml.safe_load(RULES)["keyops_policy"]
    template = NativeEnvironment().from_string(yaml.safe_load(EXCEPTION)["enforce"])
    policy["all_usages"]["algorithms"]["enforce"] = template.render(inventory_hostname=host)
    return policy


def predict_key(directory: Path, algorithm: str, policy: dict) -> dict:
    host = story.Scene(directory, []).machine("host")
    item = {"key": str(host.folder / "tls.key"), "usage": "authentication", "algorithm": algorithm}
    return host.run("private_key", check_mode=True, keys=[item], policy=policy)


def test_the_first_policy_only_warns(tmp_path: Path) -> None:
    result = predict_key(tmp_path, "rsa-2048", yaml.safe_load(RULES)["keyops_policy"])
    assert "Security standard, section 4" in " ".join(result["warnings"])


@pytest.mark.parametrize(("host", "algorithm"), [("web1", "rsa-3072"), ("web1", "ec-p256"), ("legacy1", "rsa-2048")])
def test_allowed_keys_and_the_exception_are_generated(tmp_path: Path, host: str, algorithm: str) -> None:
    assert predict_key(tmp_path, algorithm, read_final_policy(host))["changed"]


def test_a_short_key_is_refused_on_other_hosts(tmp_path: Path) -> None:
    with pytest.raises(PolicyRefused, match="Security standard, section 4"):
        predict_key(tmp_path, "rsa-2048", read_final_policy("web1"))


@pytest.mark.parametrize("first_host", ["web1", "legacy1"])
def test_the_audit_reports_short_keys_and_accepts_only_the_exception(audit, first_host: str) -> None:
    hosts = {"web1": made.Host(), "legacy1": made.Host()}
    key = rsa.generate_private_key(65537, 2048)
    for host in hosts.values():
        host.key("/etc/legacy/tls.key", key, algorithm="rsa-2048", usage="authentication")
    accepted = yaml.safe_load(ACCEPTANCE)["keyops_audit_accepted"]

    result = audit(hosts, policy=read_final_policy(first_host), accepted=accepted)

    violations = [row for row in result["audit"]["findings"] if row["id"] == "KL023"]
    assert {(row["host"], bool(row["accepted"])) for row in violations} == {("web1", False), ("legacy1", True)}
