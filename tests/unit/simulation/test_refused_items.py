# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An item that would give a wrong key or certificate fails its own key, and no other (docs/reference/keys.md)."""

from pathlib import Path

import pytest
from cryptography import x509
from issuers.new_fleet import build_issuer
from plays.counted_fleet import CountedFleet
from simulation.clock import Clock
from simulation.player.runs import Run


class Fleet(CountedFleet):
    """The host ``host0``, and a root on the host ``ca``."""

    def __init__(self, directory, clock):
        super().__init__(directory, 1)
        self.clock = clock

    def add(self, name, purpose="tls_server"):
        return self.declare("host0", name, purpose, build_issuer(self.root, "ca"))

    def run(self, playbook, succeeds=True, **variables):
        outcome = self.play(Run(playbook, variables), **self.shared)
        assert outcome.succeeded == succeeds, outcome.message
        return outcome


@pytest.fixture
def fleet(tmp_path):
    clock = Clock()
    with clock.install():
        yield Fleet(tmp_path / "fleet", clock)


@pytest.mark.parametrize("playbook", ["provision", "apply"])
def test_a_refused_item_gets_no_key_until_it_is_corrected(fleet, playbook):
    wrong, other = fleet.add("wrong"), fleet.add("other")
    wrong["key_owner"] = 83

    outcome = fleet.run(playbook, succeeds=False)

    assert outcome.message.count("key_owner: it has no quotes") == 1
    assert not Path(wrong["key"]).exists()
    assert Path(other["certificate"]).exists()

    wrong["key_owner"] = "0123"
    fleet.run(playbook)
    assert Path(wrong["certificate"]).exists()


@pytest.mark.parametrize("playbook", ["rotate", "apply"])
def test_a_refused_item_keeps_its_key_while_the_others_are_rotated(fleet, playbook):
    wrong, other = fleet.add("wrong"), fleet.add("other")
    fleet.run("provision")
    before = [Path(item["key"]).read_bytes() for item in (wrong, other)]
    wrong["request"] = {"key": wrong["key"]}
    fleet.clock.advance(minutes=10)

    outcome = fleet.run(playbook, succeeds=False, keyops_rotate_before=fleet.clock.now().isoformat())

    assert "request.key: it is an option of the key itself" in outcome.message
    assert Path(wrong["key"]).read_bytes() == before[0]
    assert Path(other["key"]).read_bytes() != before[1]


def test_a_missing_key_of_an_intermediate_in_the_long_form_is_lost(fleet):
    item = fleet.add("issuing", "ca")
    del item["purpose"], item["names"]
    request = {"path": f"{item['key']}.csr", "subject": "CN=Issuing", "certificate_authority": True}
    item.update(usage="certificate_signing", request=request)
    fleet.run("provision")
    Path(item["key"]).unlink()
    other = fleet.add("other")

    outcome = fleet.run("provision", succeeds=False)

    assert "lost: replace" in outcome.message
    assert not Path(item["key"]).exists()
    assert Path(other["certificate"]).exists()

    item["lost"] = "replace"
    fleet.run("provision")
    assert Path(item["key"]).exists()


@pytest.mark.parametrize("playbook", ["provision", "apply"])
def test_a_key_in_two_lists_is_not_generated(fleet, playbook):
    twice, other = fleet.add("twice"), fleet.add("other")
    fleet.hosts["host0"]["keyops_keys__shop"] = [twice]

    outcome = fleet.run(playbook, succeeds=False)

    assert "is in both keyops_keys and keyops_keys__shop" in outcome.message
    assert not Path(twice["key"]).exists()
    assert Path(other["certificate"]).exists()


def read_files(item):
    return [Path(item[name]).read_bytes() for name in ("key", "certificate")]


@pytest.mark.parametrize("mistake", ["option", "no key", "twice"])
def test_an_item_with_a_mistake_still_counts_as_declared(fleet, mistake):
    wrong, other = fleet.add("wrong"), fleet.add("other")
    fleet.run("apply")
    before = read_files(wrong), read_files(other)
    without_key = {name: value for name, value in wrong.items() if name != "key"}
    items = {"option": [{**wrong, "relaod": "nginx"}], "no key": [without_key], "twice": [wrong, wrong]}
    fleet.hosts["host0"]["keyops_keys"] = [*items[mistake], other]
    fleet.clock.advance(minutes=10)

    outcome = fleet.run("apply", succeeds=False, keyops_rotate_before=fleet.clock.now().isoformat())

    assert read_files(wrong) == before[0]
    assert read_files(other) != before[1]
    assert "not in keyops_keys" not in str(outcome)


@pytest.mark.parametrize("is_own_item", [False, True])
def test_compromise_revokes_only_the_certificate_of_a_key_that_it_has_replaced(fleet, is_own_item):
    stolen, other = fleet.add("stolen"), fleet.add("other")
    fleet.run("apply")
    before = read_files(stolen)
    (stolen if is_own_item else other)["relaod"] = "nginx"
    copy = fleet.directory / "stolen.pem"
    copy.write_bytes(before[1])
    serial = x509.load_pem_x509_certificate(before[1]).serial_number

    outcome = fleet.run("compromise", succeeds=False, keyops_compromised_certificate=str(copy), keyops_reason="stolen")

    assert "unsupported option relaod" in outcome.message and "reachable" not in outcome.message
    assert (read_files(stolen) == before) == is_own_item
    crls = [x509.load_pem_x509_crl(path.read_bytes()) for path in fleet.directory.rglob("crl.pem")]
    assert any(crl.get_revoked_certificate_by_serial_number(serial) for crl in crls) != is_own_item


def test_retire_host_removes_nothing_while_an_item_has_a_mistake(fleet):
    wrong, other = fleet.add("wrong"), fleet.add("other")
    fleet.run("apply")
    wrong["relaod"] = "nginx"

    outcome = fleet.run("retire_host", succeeds=False, keyops_host="host0", keyops_reason="replaced")

    assert "host0 is not retired" in outcome.message and "unsupported option relaod" in outcome.message
    assert Path(wrong["key"]).exists() and Path(other["key"]).exists()


def test_the_audit_searches_a_host_whose_item_has_a_mistake(fleet):
    wrong = fleet.add("wrong")
    fleet.run("apply")
    wrong["relaod"] = "nginx"

    fleet.run("audit", succeeds=False, keyops_audit_dir=str(fleet.directory / "audit"))

    report = (fleet.directory / "audit/audit.json").read_text()
    assert "unsupported option relaod" in report and wrong["certificate"] in report
