# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An edit of the issuer's settings renews a host's certificate, and an item must not forget its issuer."""

from pathlib import Path

import pytest
from cryptography import x509
from issuers.mail_office import PERSON, MailOffice
from plays import problem_ends
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


class Site:
    """One host with a TLS key, whose item has the fleet's CA as its own issuer."""

    def __init__(self, simulation, is_ca_on_controller=True):
        self.simulation = simulation
        self.world = simulation.world
        self.world.is_ca_on_controller = is_ca_on_controller
        self.host = self.world.add_host("www")
        self.item = self.host.items["www"]
        self.settings = dict(self.world.build_site().shared["keyops_issuer"]["authority"])
        self.item["issuer"] = {"authority": self.settings}
        assert self.apply().succeeded
        simulation.settle()

    def apply(self, check_mode=False):
        return self.simulation.run(Run("apply", check_mode=check_mode))

    def read_certificate(self):
        return x509.load_pem_x509_certificate(Path(self.item["certificate"]).read_bytes())


@pytest.mark.parametrize("is_ca_on_controller", [True, False])
@pytest.mark.parametrize("edit", [{"days": 60}, {"ocsp_url": "http://127.0.0.1/ocsp"}], ids=str)
def test_an_edit_renews_once_with_the_present_key(simulation, edit, is_ca_on_controller):
    site = Site(simulation, is_ca_on_controller)
    first = site.read_certificate()
    site.settings.update(edit)
    assert site.apply(check_mode=True).changed and site.read_certificate() == first

    assert site.apply().succeeded

    assert site.read_certificate() != first and site.read_certificate().public_key() == first.public_key()
    site.settings["days"] = str(site.settings["days"])
    assert not site.apply().changed


def test_a_missing_record_is_filled_without_a_renewal(simulation):
    site = Site(simulation)
    first = site.read_certificate()
    (record,) = site.host.disk.glob("state/certificates/*.order")
    record.unlink()
    site.settings["days"] = 60

    assert not site.apply().changed and site.read_certificate() == first

    site.settings["days"] = 70
    assert site.apply().succeeded and site.read_certificate() != first


def test_a_ca_is_not_renewed_for_an_edit(simulation):
    root = simulation.world.add_host("root").items["root"]
    assert simulation.run(Run("apply")).succeeded
    root["issuer"] = {"self_signed": {"days": 5000}}
    assert not simulation.run(Run("apply")).changed


def test_a_failed_order_is_advice_and_backs_off(simulation):
    site = Site(simulation, is_ca_on_controller=False)
    assert site.apply().succeeded  # the vault learns when the CA is needed for its CRL
    first = site.read_certificate()
    site.settings["days"] = 60
    site.world.authority.set_down(True, is_on_controller=False)
    failed = site.apply()
    assert failed.succeeded and "keeps its valid certificate" in failed.screen

    site.world.authority.set_down(False, is_on_controller=False)
    waiting = site.apply()
    assert waiting.succeeded and "is repeated after" in waiting.screen and site.read_certificate() == first

    site.world.clock.advance(days=1)
    assert site.apply().succeeded and site.read_certificate() != first


def test_people_get_new_files_for_an_edit_only_on_request(simulation):
    office = MailOffice(simulation, PERSON)
    office.add_ca("mail")
    office.supply()
    office.world.clock.advance(days=1)
    office.variables["keyops_issuer"]["authority"]["days"] = 400

    outcome = office.succeed("people")
    assert "an edit of their issuer (1): anna" in outcome.screen and "-e keyops_rotate_before=" in outcome.screen
    assert office.take_files() == 0

    office.succeed("people", keyops_rotate_before=times.format_time(times.now()))
    assert office.take_files() == 1
    assert "an edit of their issuer" not in office.succeed("people").screen


@pytest.mark.parametrize("playbook", ["apply", "provision"])
def test_an_item_without_an_issuer_is_a_problem_and_still_archived(simulation, playbook):
    host = simulation.world.add_host("backup")
    host.variables["keyops_issuer"] = {}
    item = host.items["backup"]

    def decline(_problem):
        assert simulation.state.vault.is_archived(simulation.state.find_key(item["key"]).key_id)
        item["issuer"] = False

    def run(variables):
        return simulation.run(Run(playbook, variables))

    problem_ends.check("certificate-not-installed", run, "set issuer: false", decline)
    assert "WARNING" not in run({}).screen and "no certificate" not in run({}).screen
