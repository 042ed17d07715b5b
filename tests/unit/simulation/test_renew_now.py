# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``keyops_renew_before`` through the playbooks rotate and apply (docs/reference/apply.md, Renewing now)."""

import datetime
import shutil
from pathlib import Path

import pytest
from issuers.new_fleet import build_issuer
from plays.counted_fleet import CountedFleet
from simulation.clock import Clock
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


class Fleet(CountedFleet):
    """The host ``host0``, and a root on the host ``ca``."""

    def __init__(self, directory, clock):
        super().__init__(directory, 1)
        self.clock = clock

    def add_tls(self, name="www", **options):
        return self.declare("host0", name, "tls_server", build_issuer(self.root, "ca"), **options)

    def run(self, playbook, succeeds=True, check_mode=False, **variables):
        outcome = self.play(Run(playbook, variables, check_mode=check_mode), **self.shared)
        assert outcome.succeeded == succeeds, outcome.message
        return outcome

    def pass_time(self):
        self.clock.advance(minutes=10)
        return times.format_time(self.clock.now())


@pytest.fixture
def fleet(tmp_path):
    clock = Clock()
    with clock.install():
        yield Fleet(tmp_path / "fleet", clock)


def read(item, option="certificate"):
    return Path(item[option]).read_bytes()


@pytest.mark.parametrize(("playbook", "clock_error"), [("rotate", 0), ("rotate", -30), ("rotate", 30), ("apply", 0)])
def test_certificate_is_renewed_once_whatever_the_clock_of_the_host_shows(fleet, playbook, clock_error):
    item = fleet.add_tls()
    fleet.clock.errors["host0"] = datetime.timedelta(minutes=clock_error)
    fleet.run("provision")
    key, certificate = read(item, "key"), read(item)
    time = fleet.pass_time()

    predicted = fleet.run(playbook, check_mode=True, keyops_renew_before=time)
    assert predicted.changed and f"installed before {time}" in predicted.screen and read(item) == certificate

    renewed = fleet.run(playbook, keyops_renew_before=time)
    assert f"renewed (its certificate was installed before {time})" in renewed.screen
    assert read(item, "key") == key and read(item) != certificate
    assert not fleet.run(playbook, keyops_renew_before=time).changed


@pytest.mark.parametrize("name", ["both.pem", "www.p12"])
def test_certificate_in_the_file_of_its_key_is_renewed(fleet, name):
    path = f"{fleet.directory}/host0/{name}"
    item = fleet.add_tls(key=path, certificate=path, passphrase="a long secret")
    fleet.run("provision")
    content = read(item)
    time = fleet.pass_time()

    assert "renewed (its certificate" in fleet.run("rotate", keyops_renew_before=time).screen
    assert read(item) != content
    assert not fleet.run("rotate", keyops_renew_before=time).changed


@pytest.mark.parametrize("playbook", ["rotate", "apply"])
def test_ca_is_renewed_only_if_it_is_named(fleet, playbook):
    item = fleet.add_tls()
    fleet.run("provision")
    key, root = read(fleet.root, "key"), read(fleet.root)

    skipped = fleet.run(playbook, keyops_renew_before=fleet.pass_time())
    assert read(fleet.root) == root and f"keyops_rotate_only={fleet.root['key']}" in skipped.screen
    assert "NOT renewed" in skipped.screen

    leaf = read(item)
    fleet.run(playbook, keyops_renew_before=fleet.pass_time(), keyops_rotate_only=[fleet.root["key"]])
    assert read(fleet.root) != root and read(fleet.root, "key") == key and read(item) == leaf


def test_certificate_of_a_waiting_successor_counts_as_installed_at_the_switch(fleet):
    item = fleet.add_tls()
    fleet.run("provision")
    old_files = {option: read(item, option) for option in ("key", "certificate")}
    fleet.run("rotate", keyops_rotate_before=fleet.pass_time(), keyops_rotate_only=[item["key"]])
    for option, content in old_files.items():
        shutil.copy(item[option], f"{item[option]}.next")
        Path(item[option]).write_bytes(content)
    successor_certificate = Path(f"{item['certificate']}.next").read_bytes()
    time = fleet.pass_time()

    fleet.run("rotate", keyops_renew_before=time)
    fleet.run("rotate", keyops_renew_before=time)
    assert read(item) == successor_certificate


def test_certificate_of_another_tool_is_dated_by_its_file(fleet):
    item = fleet.add_tls()
    earlier = fleet.pass_time()
    fleet.pass_time()
    fleet.run("provision")
    shutil.rmtree(fleet.directory / "host0/state/certificates")
    certificate = read(item)

    fleet.run("rotate", keyops_renew_before=earlier)
    assert read(item) == certificate
    fleet.run("rotate", keyops_renew_before=fleet.pass_time())
    assert read(item) != certificate


def test_undeclared_certificate_is_named(fleet):
    item = fleet.add_tls()
    fleet.add_tls("api")
    fleet.run("provision")
    fleet.hosts["host0"]["keyops_keys"].remove(item)

    assert f"{item['key']} was provisioned but" in fleet.run("rotate", keyops_renew_before=fleet.pass_time()).screen


@pytest.mark.parametrize("playbook", ["rotate", "apply"])
def test_time_is_read_like_that_of_a_rotation(fleet, playbook):
    item = fleet.add_tls()
    fleet.run("provision")
    certificate = read(item)
    fleet.pass_time()

    refused = fleet.run(playbook, succeeds=False, keyops_renew_before="2031-01-01T00:00:00Z")
    assert "keyops_renew_before: 2031-01-01T00:00:00Z is in the future" in refused.message
    for variable in ("keyops_renew_before", "keyops_rotate_before"):
        assert f"{variable}: " in fleet.run(playbook, succeeds=False, **{variable: "yesterday"}).message
    assert not fleet.run(playbook, keyops_renew_before="").changed
    assert read(item) == certificate

    fleet.run(playbook, keyops_renew_before="2030-01-01 02:05:00+02:00")
    assert read(item) != certificate


@pytest.mark.parametrize(("playbook", "period"), [("rotate", "30d"), ("rotate", 30), ("apply", "720h")])
def test_a_period_in_place_of_the_time_is_refused(fleet, playbook, period):
    fleet.add_tls()
    fleet.run("provision")
    fleet.pass_time()

    outcome = fleet.run(playbook, succeeds=False, keyops_renew_before=period)

    assert not outcome.changed
    assert "keyops_renew_before: it takes a time, not a period" in outcome.message
    assert "keyops_rotate_ahead" in outcome.message
