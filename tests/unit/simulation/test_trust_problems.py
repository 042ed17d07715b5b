# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run fails while a member trusts a root that it must not, or has a CRL that is overdue."""

import shutil
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import build_issuer
from issuers.root_fleet import RootFleet
from plays import problem_ends
from plays.host_side import run_flow


@pytest.fixture(name="fleet")
def _fleet(tmp_path, monkeypatch):
    return RootFleet(tmp_path, monkeypatch, "ca2")


def read_roots(fleet):
    return Path(fleet.www["ca_file"]).read_text()


def test_a_banned_root_that_is_listed_as_a_file_stays_and_fails_each_run(fleet, tmp_path):
    fleet.succeed(limit="ca1")
    pinned = shutil.copy(fleet.root["certificate"], tmp_path / "pinned.pem")
    fleet.trust_root("ca_file")
    fleet.variables["keyops_trusted_roots"] = [str(pinned)]
    fleet.succeed()

    outcome = fleet.build_runner("compromise")(
        {"keyops_compromised_certificate": str(pinned), "keyops_reason": "theft"}
    )

    assert ("web1", "banned-trusted-root") in [(problem.host, problem.id) for problem in outcome.problems]
    assert read_roots(fleet) == pinned.read_text()

    roots = fleet.variables["keyops_trusted_roots"]
    roots.append(fleet.root["certificate"])
    problem_ends.check("banned-trusted-root", fleet.build_runner(), "Remove it", lambda _problem: roots.pop(0))
    assert read_roots(fleet) == Path(fleet.root["certificate"]).read_text()


def test_a_banned_root_that_stays_for_an_unreachable_ca_fails_the_run(fleet):
    fleet.trust_root("ca_file")
    fleet.succeed()
    fleet.unreachable = {"web1"}
    fleet.build_runner("compromise")({"keyops_compromised_keys": [key_id(fleet.root["key"])], "keyops_reason": "theft"})
    fleet.unreachable = {"ca1"}

    outcome = fleet.build_runner(limit="web1")({})

    assert "banned-trusted-root" in [problem.id for problem in outcome.problems]
    fleet.unreachable = set()
    fleet.succeed()
    assert read_roots(fleet) == Path(fleet.root["certificate"]).read_text()


def test_a_removed_root_with_the_name_of_a_listed_one_fails_the_run_while_it_is_trusted(fleet):
    fleet.trust_root("ca_file")
    successor = fleet.declare("ca2", "root", "ca", "self_signed")
    roots = fleet.variables["keyops_trusted_roots"]
    roots.append({"host": "ca2", "certificate": successor["certificate"]})
    fleet.succeed()
    del roots[0]
    fleet.hosts["ca1"]["keyops_keys"] = []
    fleet.www["issuer"] = build_issuer(successor, "ca2")

    def replace_certificates(_problem):
        assert read_roots(fleet).count("BEGIN") == 2
        fleet.succeed()

    provision = fleet.build_runner("provision", limit="web1")
    problem_ends.check("unlisted-root-still-trusted", provision, "to replace the certificates", replace_certificates)
    assert read_roots(fleet) == Path(successor["certificate"]).read_text()


def test_a_foreign_crl_fails_the_run_once_it_is_overdue(fleet, tmp_path):
    fleet.succeed()
    [published] = tmp_path.glob("ca1/ca-records/*/crl.pem")
    copy = shutil.copy(published, tmp_path / "partner.crl")
    fleet.trust_root("crl_file")
    fleet.variables.update(keyops_trusted_roots=[fleet.root["certificate"]], keyops_crls=[str(copy)])
    fleet.www["issuer"] = False
    fleet.hosts["ca1"]["keyops_keys"] = []
    fleet.advance(days=24)
    fleet.succeed(limit="web1")
    fleet.advance(days=2)

    def update_file(_problem):
        run_flow("revoked_certificates", **build_issuer(fleet.root)["authority"])
        shutil.copy(published, copy)

    problem_ends.check("overdue-trusted-crl", fleet.build_runner(limit="web1"), "update its file", update_file)


def test_the_last_crl_of_a_removed_former_key_may_expire(fleet):
    fleet.www["issuer"]["authority"]["days"] = 10
    fleet.trust_root("ca_file", "crl_file")
    fleet.succeed()
    former_key, _certificate = fleet.replace_root_key()
    fleet.advance(days=11)
    former_key.unlink()
    fleet.advance(days=16)

    fleet.succeed()

    assert Path(fleet.www["crl_file"]).read_text().count("BEGIN") == 2
