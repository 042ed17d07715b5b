# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A secret in the installed collection encrypts no new key, and stops no renewal."""

from pathlib import Path

import pytest
from issuers.new_fleet import build_issuer
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from simulation.clock import Clock
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import stray_secrets

SECRET = "a long stored secret"


@pytest.fixture
def clock():
    clock = Clock()
    with clock.install():
        yield clock


@pytest.fixture
def fleet(tmp_path, clock):
    return CountedFleet(tmp_path / "fleet", 1)


@pytest.fixture
def stray(tmp_path, monkeypatch):
    """The file that the lookup password would write for the path credentials/www."""
    monkeypatch.setattr(stray_secrets, "_PLAYBOOKS", tmp_path / "playbooks")
    (tmp_path / "playbooks/credentials").mkdir(parents=True)
    return tmp_path / "playbooks/credentials/www"


def declare(fleet, name, passphrase):
    issuer = build_issuer(fleet.root, "ca", days=90)
    return fleet.declare("host0", name, "tls_server", issuer, passphrase=passphrase)


def apply(fleet, **options):
    return fleet.play(Run("apply", {}, **options), **fleet.shared)


def test_only_the_key_with_that_secret_waits_until_it_is_moved(fleet, stray, tmp_path):
    refused = declare(fleet, "www", SECRET)
    other = declare(fleet, "api", "another long secret")
    stray.write_text(f"{SECRET}\n")

    outcome = apply(fleet)

    assert f"no key is encrypted with the secret in {stray}" in outcome.message and SECRET not in outcome.screen
    assert not Path(refused["key"]).exists() and Path(other["certificate"]).exists()
    stray.rename(tmp_path / "www")
    assert apply(fleet).succeeded and Path(refused["certificate"]).exists()


def test_an_existing_key_is_a_problem_and_its_certificate_is_renewed(fleet, clock, stray, tmp_path):
    item = declare(fleet, "www", SECRET)
    assert apply(fleet).succeeded
    key, certificate = Path(item["key"]).read_bytes(), Path(item["certificate"]).read_bytes()
    stray.write_text(f"{SECRET}\n")
    clock.advance(days=80)

    outcome = apply(fleet)

    assert {problem.id for problem in outcome.problems} == {"secret-in-collection"}
    assert Path(item["key"]).read_bytes() == key and Path(item["certificate"]).read_bytes() != certificate
    problem_ends.check(
        "secret-in-collection",
        lambda _added: apply(fleet),
        "move the secrets",
        lambda _problem: stray.rename(tmp_path / "www"),
    )
