# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A published CRL does not expire unnoticed because its CA has lost its records."""

import datetime
import shutil
from pathlib import Path

import pytest
from issuers.new_fleet import NewFleet, build_issuer
from plays import problem_ends
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


@pytest.mark.parametrize(
    ("ca_host", "crl_url"),
    [("ca1", "http://pki.example.com/ca.crl"), (None, "http://pki.example.com/ca.crl"), ("ca1", False)],
    ids=["host", "controller", "unpublished"],
)
def test_missing_records_fail_the_run_until_they_are_restored(tmp_path, ca_host, crl_url):
    fleet = NewFleet(tmp_path, "web1", "ca1")
    root = fleet.declare("ca1", "root", "ca", "self_signed")
    fleet.declare("web1", "www", "tls_server", build_issuer(root, ca_host, crl_url=crl_url))
    vault = {"path": str(tmp_path / "vault/vault.db"), "create": True}
    assert fleet.provision(keyops_vault=vault).succeeded
    records = Path(root["certificate"]).with_name("ca-records")
    records.rename(tmp_path / "backup")

    def rotate(variables, check_mode=False):
        outcome = fleet.play(Run("rotate", variables, check_mode=check_mode), keyops_vault=vault)
        assert records.exists() != (tmp_path / "backup").exists()
        return outcome

    def restore(_problem):
        (tmp_path / "backup").rename(records)

    assert rotate({}, check_mode=True).succeeded == (not crl_url)
    if crl_url:
        problem_ends.check("missing-ca-records", rotate, "Restore that directory", restore)
    else:
        assert rotate({}).succeeded


def test_a_job_that_starts_the_records_anew_fails_until_they_persist(tmp_path, monkeypatch):
    fleet = NewFleet(tmp_path, "web1", "ca1")
    root = fleet.declare("ca1", "root", "ca", "self_signed")
    issuer = build_issuer(root, "ca1", crl_url=False)
    fleet.declare("web1", "www", "tls_server", issuer)
    vault = {"path": str(tmp_path / "vault/vault.db"), "create": True}
    assert fleet.provision(keyops_vault=vault).succeeded
    records = Path(root["certificate"]).with_name("ca-records")
    backup = shutil.copytree(records, tmp_path / "backup")

    def issue_from_new_checkout(variables):
        later = times.now() + datetime.timedelta(minutes=1)
        monkeypatch.setattr(times, "now", lambda: later)
        shutil.rmtree(records)
        fleet.declare("web1", f"www{len(fleet.hosts['web1']['keyops_keys'])}", "tls_server", issuer)
        return fleet.play(Run("provision", variables), keyops_vault=vault)

    def keep_records(_problem):
        issuer["authority"]["records"] = str(backup)

    problem_ends.check("restarted-ca-records", issue_from_new_checkout, "a persistent directory", keep_records)
