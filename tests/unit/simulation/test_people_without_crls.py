# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""People get no first file with a certificate whose revocation no mail program could learn of."""

import datetime
import re
from pathlib import Path

import pytest
from cryptography import x509
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import task_issuer

URL = "http://ca.example.com/ca.crl"


def _play(site, check_mode=False):
    return playbooks.play(site.simulation.world.build_site(), Run("people", {}, check_mode=check_mode))


def _set_urls(site, **urls):
    world = site.simulation.world
    files = {"key": str(world.authority.key_path), "certificate": str(world.authority.certificate_path)}
    world.variables["keyops_issuer"] = {"authority": {**files, "days": 90, **urls}}


@pytest.mark.parametrize("urls", [{"crl_url": URL}, {"crl_url": False}, {"ocsp_url": URL}])
def test_no_key_is_generated_until_the_own_ca_names_a_source_or_declines(staff_site, urls):
    _set_urls(staff_site, ca_issuers_url=URL)
    staff_site.staff.hire()
    for check_mode in (True, False):
        outcome = _play(staff_site, check_mode)
        assert not outcome.succeeded and "issuer.authority.crl_url" in outcome.message
    assert not list(staff_site.staff.directory.rglob("*.key")) and not staff_site.staff.list_waiting("files")

    _set_urls(staff_site, **urls)
    outcome = _play(staff_site)
    assert outcome.succeeded, outcome.message
    assert len(staff_site.staff.list_waiting("files")) == 1


def test_renewal_and_departure_go_on_while_a_joiner_waits(staff_site):
    stays, leaves = staff_site.supply(), staff_site.supply()
    _set_urls(staff_site)
    staff_site.clock.advance(days=80)
    leaves.left = staff_site.clock.now().date() - datetime.timedelta(days=1)
    joins = staff_site.staff.hire()

    outcome = _play(staff_site)

    assert outcome.message.startswith(joins.id)
    assert "people-without-crl-url" in str(outcome.problems)
    assert [path.name.partition("_")[0] for path in staff_site.staff.list_waiting("files")] == [stays.id]
    (crl,) = staff_site.simulation.world.authority.directory.glob("ca-records/*/crl.pem")
    assert len(x509.load_pem_x509_crl(crl.read_bytes())) == 2


def test_certificates_of_another_issuer_are_ordered_again_once_it_names_a_crl(staff_site):
    world = staff_site.simulation.world
    world.variables["keyops_issuer"] = task_issuer.write_task_files(world)
    staff_site.staff.hire()
    outcome = _play(staff_site)
    assert 'id: people-without-revocation-source, place: "smime_signing"' in outcome.message
    assert not staff_site.staff.list_waiting("files")

    task_issuer.write_task_files(world, URL)
    for path in re.findall(r"remove (\S+) on the station", outcome.message):
        Path(path).unlink()
    outcome = _play(staff_site)
    assert outcome.succeeded, outcome.message
    assert len(staff_site.staff.list_waiting("files")) == 1
