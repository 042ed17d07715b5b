# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit fails only for a problem that it has seen, and its remedy suits the key."""

import datetime
import json
from pathlib import Path

import pytest
from issuers.new_fleet import NewFleet, build_issuer
from key_files.post_quantum_files import compute_key_id
from plays import story
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


class Site(NewFleet):
    """A CA's host and two nodes, with a vault."""

    def __init__(self, directory):
        super().__init__(directory, "ca1", "db1", "db2")
        for name, variables in self.hosts.items():
            variables["keyops_audit_paths"] = [str(directory / name)]

    def run(self, playbook, limit=None, **variables):
        return self.play(
            Run(playbook, variables, limit),
            keyops_vault={"path": str(self.directory / "vault" / "vault.db"), "create": True},
            keyops_audit_crypttab="",
            keyops_audit_weak_keys="off",
        )

    def succeed(self, playbook, limit=None, **variables):
        outcome = self.run(playbook, limit, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def audit(self, kind, limit=None):
        """Return whether the audit passes, and its findings of one kind."""
        outcome = self.run("audit", limit)
        (report,) = self.directory.rglob("audit.json")
        findings = json.loads(report.read_text())["findings"]
        return outcome.succeeded, [row for row in findings if row["id"] == kind]


@pytest.fixture(name="site")
def _site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Site(tmp_path)


def fail_over(site):
    """Provision a key on db1, and move its files to db2, which declares it too."""
    root = site.declare("ca1", "root", "ca", "self_signed")
    first = site.declare("db1", "db", "tls_server", build_issuer(root, "ca1", days=90))
    site.succeed("provision")
    second = site.declare("db2", "db", "tls_server", first["issuer"])
    for path in (site.directory / "db1").glob("db.*"):
        path.rename(site.directory / "db2" / path.name)
    return second


def test_key_on_another_host_that_declares_it_fails_no_audit(site):
    fail_over(site)
    has_passed, [finding] = site.audit("KL055")
    assert has_passed and finding["severity"] == "medium" and "db2 declares" in finding["detail"]

    has_passed, [finding] = site.audit("KL055", limit="db1")
    assert not has_passed and finding["severity"] == "high"

    site.hosts["db2"]["keyops_keys"].clear()
    has_passed, [finding] = site.audit("KL055")
    assert not has_passed and finding["severity"] == "high" and "offline" not in finding["remedy"]


def test_rotation_on_the_active_node_fails_no_audit(site):
    item = fail_over(site)
    site.succeed("rotate", "db2", keyops_rotate_key_ids=[compute_key_id(Path(item["key"]).read_bytes())])
    has_passed, [finding] = site.audit("KL055")
    assert has_passed and finding["severity"] == "medium"


def test_finding_for_a_root_in_the_safe_names_the_option_that_ends_it(site):
    root = site.declare("ca1", "root", "ca", "self_signed")
    intermediate = site.declare("ca1", "issuing", "ca", build_issuer(root, "ca1", days=1825, crl_days=365))
    site.succeed("provision")
    Path(root["key"]).rename(site.directory / "safe.key")
    _has_passed, [finding] = site.audit("KL055")
    assert "set offline: true" in finding["remedy"]

    intermediate["issuer"]["authority"]["offline"] = True
    assert site.audit("KL055") == (True, [])


def outlive_crl(site, monkeypatch, ca_host):
    """Provision a certificate that names a CRL, and let that CRL expire."""
    root = site.declare("ca1", "root", "ca", "self_signed")
    site.succeed("provision")
    site.declare("db1", "db", "tls_server", build_issuer(root, ca_host, crl_url="http://pki.example.com/ca.crl"))
    site.succeed("provision")
    site.succeed("rotate")
    later = times.now() + datetime.timedelta(days=35)
    monkeypatch.setattr(times, "now", lambda: later)
    return root


def test_crl_on_the_controller_fails_the_audit_until_any_task_renews_it(site, monkeypatch):
    root = outlive_crl(site, monkeypatch, None)
    has_passed, [finding] = site.audit("KL053")
    assert not has_passed and finding["severity"] == "high"

    controller = story.Machine("controller", site.directory, site.directory / "unused.db")
    assert controller.run("revoked_certificates", vault=None, **build_issuer(root)["authority"])["changed"]
    assert site.audit("KL053") == (True, [])


def test_expiry_that_only_the_vault_shows_is_a_warning(site, monkeypatch):
    outlive_crl(site, monkeypatch, "ca1")
    has_passed, [finding] = site.audit("KL053")
    assert has_passed and finding["severity"] == "medium"
