# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks on a host with the name of a role in place of a list. test_key_lists.py has the causes."""

import json
import re
import secrets

import pytest
from faults.outside import key_id
from issuers import authorities
from plays import host_side, story
from plays.project import Project

pytestmark = pytest.mark.full

HOST = ("-e", "keyops_host=web1", "-e", "keyops_reason=test")
CAUSE = "keyops_keys__shop: it must be a list of keys, and not the name of a role"
UNDECLARED = re.compile(r"not in (this run's )?keyops_keys|has no item|undeclared")


class Site:
    """A host on which the inventory and the role shop have each provisioned a TLS key and an archived key."""

    def __init__(self, directory):
        self.project = project = Project(directory)
        self.vault = directory / "vault/vault.db"
        self.agents = [story.make_agent(directory, name, "EC:P-256") for name in ("anna", "ben")]
        ca = authorities.authority(directory / "ca", days=900)
        project.variables.update(
            keyops_vault={"path": str(self.vault), "create": True},
            keyops_issuer={"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}},
            keyops_recovery_groups=[
                {"name": "office", "threshold": 2, "agents": [agent.option() for agent in self.agents]}
            ],
            keyops_audit_dir=f"{directory}/audit",
        )
        self._shop_keys = _declare(project.keys, "shop")
        project.hosts["web1"]["keyops_keys"] = _declare(project.keys, "mail")
        project.add_listed_role("shop", self._shop_keys)
        project.play("shop", "keyops.lifecycle.provision").require_success()

    def break_list(self):
        self.project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}

    def repair_list(self):
        self.project.hosts["web1"]["keyops_keys__shop"] = self._shop_keys

    def fail(self, playbook, *arguments):
        """Return the output of a playbook that must fail for the list, and must call no key undeclared."""
        text = self.project.run(playbook, *arguments).require_failure()
        assert CAUSE in text, text[-4000:]
        assert not UNDECLARED.search(text), text[-4000:]
        return text


def _declare(directory, name):
    return [
        {
            "key": f"{directory}/{name}-tls.key",
            "purpose": "tls_server",
            "names": [f"{name}.example.com"],
            "verify": False,
        },
        {"key": f"{directory}/{name}.key", "usage": "key_agreement", "passphrase": secrets.token_hex(12)},
    ]


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path)


def test_the_other_keys_are_renewed_archived_and_audited(site):
    keys = site.project.keys
    site.break_list()
    (keys / "shop.key").unlink()
    old_id = key_id(keys / "mail-tls.key")

    site.fail("rotate", "-e", f"keyops_rotate_key_ids={old_id}")
    assert key_id(keys / "mail-tls.key") != old_id

    site.project.hosts["web1"]["keyops_keys"].append({"key": f"{keys}/applied.key", "usage": "signature"})
    site.fail("apply")
    assert (keys / "applied.key").exists()

    host_side.openssl("genpkey", "-algorithm", "X25519", "-out", keys / "new.key")
    site.project.hosts["web1"]["keyops_keys"].append({"key": f"{keys}/new.key", "usage": "key_agreement"})
    assert "new.key" in site.fail("archive")

    site.fail("audit")
    audit = json.loads((site.project.directory / "audit/audit.json").read_text())
    findings = json.dumps(audit["findings"])
    assert CAUSE in findings and not UNDECLARED.search(findings)
    assert f"{keys}/mail.key" in json.dumps(audit["keys"])


@pytest.mark.parametrize("playbook", ["apply", "provision", "rotate", "archive"])
def test_a_host_without_other_keys_fails(tmp_path, playbook):
    project = Project(tmp_path)
    project.variables["keyops_recovery_groups"] = [{"name": "office", "threshold": 2, "agents": []}]
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}

    assert CAUSE in project.run(playbook).require_failure()


def test_only_keys_with_an_item_are_recovered(site):
    mail, shop = site.project.keys / "mail.key", site.project.keys / "shop.key"
    mail.unlink()
    shop.unlink()
    text = site.project.run("request", *HOST).require_success()
    request_id = re.search(r"keyops_request_id=(\w{64})", text)[1]
    for agent in site.agents:
        agent.approve(site.vault, request_id, "web1")
    site.break_list()

    withheld = site.project.run("recover", *HOST).require_failure()
    assert "recovery-without-item" in withheld and CAUSE in withheld
    assert "ENCRYPTED" in mail.read_text()
    assert not shop.exists()
    site.fail("request", *HOST)

    site.repair_list()
    site.project.run("recover", *HOST).require_success()
    assert "ENCRYPTED" in shop.read_text()


def test_no_restoration_retirement_or_incident_is_complete(site):
    keys = site.project.keys
    site.break_list()
    files = sorted(keys.iterdir())

    site.fail("restore_host", *HOST)
    site.fail("retire_host", *HOST)
    assert sorted(keys.iterdir()) == files

    stolen = [key_id(keys / "mail-tls.key"), key_id(keys / "shop-tls.key")]
    arguments = ("-e", json.dumps({"keyops_compromised_keys": stolen}), "-e", "keyops_reason=test")
    site.fail("compromise", *arguments)
    assert key_id(keys / "mail-tls.key") != stolen[0]

    site.repair_list()
    site.project.run("compromise", *arguments).require_success()
    assert key_id(keys / "shop-tls.key") != stolen[1]
