# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Work at a CA that needs a person is a warning while it is due, and fails each run once it is overdue."""

from pathlib import Path

import pytest
from issuers.new_fleet import build_issuer
from issuers.root_fleet import RootFleet
from plays import problem_ends

CEREMONY = "Bring its host and key online"


def list_warnings(outcome):
    """Return the distinct warnings, without the lines that only report progress."""
    return sorted({text for text in outcome.warnings if "\nRemedy" in text})


def put_away(path, tmp_path):
    """Move a file into a safe, and return the function that puts it back."""
    kept = Path(path).rename(tmp_path / "in the safe")
    return lambda _problem=None: kept.rename(path)


@pytest.mark.parametrize(
    ("settings", "due", "overdue"), [({}, 306, 336), pytest.param({"crl_days": 30}, 11, 21, marks=pytest.mark.full)]
)
def test_the_crl_of_an_offline_root(tmp_path, monkeypatch, settings, due, overdue):
    fleet = RootFleet(tmp_path, monkeypatch, offline=True, **settings)
    fleet.trust_root("crl_file")
    fleet.succeed()
    fleet.variables["keyops_trusted_roots"] = [fleet.root["certificate"]]
    bring_online = put_away(fleet.root["key"], tmp_path)
    fleet.advance(days=due - 2)
    assert not list_warnings(fleet.succeed())

    fleet.advance(days=overdue - due)
    [warning] = list_warnings(fleet.succeed())
    assert "is needed now: its CRL expires" in warning

    fleet.advance(days=2)
    problem_ends.check("overdue-offline-ca", fleet.build_runner(), CEREMONY, bring_online)


def test_a_certificate_that_an_offline_root_must_renew(tmp_path, monkeypatch):
    fleet = RootFleet(tmp_path, monkeypatch, offline=True, days=100)
    fleet.succeed()
    bring_online = put_away(fleet.root["key"], tmp_path)
    fleet.advance(days=84)
    [warning] = list_warnings(fleet.succeed())
    assert "www.key is due" in warning

    fleet.advance(days=2)
    problem_ends.check("overdue-offline-ca", fleet.build_runner(), CEREMONY, bring_online)


def test_the_crl_of_a_missing_former_key(tmp_path, monkeypatch):
    fleet = RootFleet(tmp_path, monkeypatch)
    fleet.succeed()
    former_key, _certificate = fleet.replace_root_key()
    restore = put_away(former_key, tmp_path)
    fleet.advance(days=24)
    assert "is missing, so its CRL is not renewed" in fleet.succeed().screen

    fleet.advance(days=2)
    problem_ends.check("overdue-former-crl", fleet.build_runner(), "Restore it", restore)


@pytest.mark.parametrize("ca_host", ["ca1", pytest.param(None, marks=pytest.mark.full)])
def test_an_issuing_ca_that_no_item_renews(tmp_path, monkeypatch, ca_host):
    fleet = RootFleet(tmp_path, monkeypatch)
    fleet.root["issuer"] = {"self_signed": {"days": 100}}
    fleet.www["issuer"] = build_issuer(fleet.root, ca_host, days=3)
    fleet.succeed()
    fleet.advance(days=66)
    assert not list_warnings(fleet.succeed())  # its item will renew it

    items = fleet.hosts["ca1"]["keyops_keys"]
    items.clear()
    fleet.advance(days=18)
    assert "no certificate from it lasts longer" in fleet.succeed(limit="web1").screen

    def renew(_problem):
        items.append(fleet.root)
        fleet.succeed()

    fleet.advance(days=2)
    (problem,) = fleet.build_runner(limit="web1")({}).problems
    assert "days is" not in problem.text  # callers differ in that, and would each get a problem of their own
    problem_ends.check("overdue-issuing-ca", fleet.build_runner(limit="web1"), "Renew it in the file", renew)
