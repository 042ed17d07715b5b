# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The valid certificates of a vanished signing key are named until they are revoked or have expired."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from issuers.mutual_tls_fleet import MutualTlsFleet
from simulation.clock import Clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times

ADVICE = "certificates of vanished keys are still valid"


@pytest.fixture
def clock() -> Iterator[Clock]:
    clock = Clock()
    with clock.install():
        yield clock


@pytest.fixture
def fleet(tmp_path: Path, clock: Clock, monkeypatch: pytest.MonkeyPatch) -> MutualTlsFleet:
    monkeypatch.chdir(tmp_path)
    fleet = MutualTlsFleet(tmp_path)
    assert ADVICE not in fleet.run("provision").screen
    clock.advance(seconds=2)
    return fleet


def reinstall(fleet: MutualTlsFleet) -> None:
    shutil.rmtree(fleet.directory / "web2")
    (fleet.directory / "web2").mkdir(mode=0o700)


def test_the_printed_command_revokes_them(fleet: MutualTlsFleet, tmp_path: Path, clock: Clock) -> None:
    former = shutil.copy(fleet.members[1]["certificate"], tmp_path)
    reinstall(fleet)

    assert ADVICE in fleet.run("provision", check_mode=True).screen
    assert ADVICE in fleet.run("provision").screen.partition("host(s), 0 failed")[2]
    screen = fleet.run("status").screen
    assert f"web2: {ADVICE}: CN=web2.example.com" in screen

    (command,) = re.findall(r"lifecycle.compromise (.*)", screen)
    fleet.run("compromise", **dict(re.findall(r"-e (\w+)=(\w+)", command)))
    at_time = ("-attime", str(int(clock.now().timestamp()) + 60))
    assert "certificate revoked" in fleet.verify(former, *at_time)
    assert fleet.verify(None, *at_time) == "OK"
    assert ADVICE not in fleet.run("status").screen


def test_the_advice_survives_a_missed_key_and_ends_with_the_expiry(fleet: MutualTlsFleet, clock: Clock) -> None:
    reinstall(fleet)
    fleet.run("rotate")
    assert ADVICE in fleet.run("provision").screen

    clock.advance(days=400)
    assert ADVICE not in fleet.run("status", fails_with="KL041").screen


def test_a_rotation_causes_no_advice(fleet: MutualTlsFleet, clock: Clock) -> None:
    rotated = fleet.run("rotate", limit="web2", keyops_rotate_before=times.format_time(clock.now()))

    assert rotated.changed
    assert ADVICE not in rotated.screen + fleet.run("provision").screen + fleet.run("status").screen
