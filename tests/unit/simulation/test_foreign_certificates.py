# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""apply gives another tool's certificate the names of its item, unless that could break the certificate's clients."""

import os
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import NewFleet, build_issuer, verifies
from plays import problem_ends
from plays.host_side import openssl
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times

PROBLEM = "foreign-certificate-lacks-names"
WWW, SHOP = "www.example.com", "shop.example.com"


class Site(NewFleet):
    """web1 has a key and a certificate from OpenSSL. Its item has the names www and shop."""

    def __init__(self, directory, ca_host=None):
        super().__init__(directory, "ca1", "web1")
        self.root = self.declare("ca1", "root", "ca", "self_signed")
        self.other = self.declare("ca1", "other", "ca", "self_signed")
        assert self.run().succeeded
        issuer = build_issuer(self.root, ca_host, days=90)
        self.www = self.declare("web1", "www", "tls_server", issuer, names=[WWW, SHOP])

    def install(self, names, ca=None, subject=f"/CN={WWW}", purposes="serverAuth"):
        ca = ca or self.root
        openssl(
            *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", 90),
            *("-keyout", self.www["key"], "-out", self.www["certificate"], "-subj", subject),
            *(() if ca == "self_signed" else ("-CA", ca["certificate"], "-CAkey", ca["key"])),
            *("-addext", f"subjectAltName={','.join(f'DNS:{name}' for name in names)}"),
            *("-addext", f"extendedKeyUsage={purposes}", "-addext", "keyUsage=digitalSignature"),
            *("-addext", "basicConstraints=CA:FALSE"),
        )
        earlier = times.now().timestamp() - 60
        os.utime(self.www["certificate"], (earlier, earlier))
        return self.read_certificate()

    def run(self, playbook="apply", check_mode=False, **variables):
        vault = {"path": f"{self.directory}/vault/vault.db", "create": True}
        return self.play(Run(playbook, variables, check_mode=check_mode), keyops_vault=vault)

    def read_certificate(self):
        return Path(self.www["certificate"]).read_bytes()

    def has_shop(self):
        return f"DNS:{SHOP}".encode() in openssl("x509", "-noout", "-text", stdin=self.read_certificate())


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("ca_host", [None, "ca1"])
def test_a_missing_name_is_ordered_once_from_the_same_ca(tmp_path, ca_host):
    site = Site(tmp_path, ca_host)
    foreign = site.install([WWW])
    old_key_id = key_id(Path(site.www["key"]))
    site.www["names"] = [WWW]
    assert site.run().succeeded and site.read_certificate() == foreign  # the vault learns of a CA on another host
    site.www["names"].append(SHOP)

    kept = site.run("provision")
    assert kept.succeeded and "another tool installed" in kept.screen
    predicted = site.run(check_mode=True)
    assert predicted.succeeded and predicted.changed and site.read_certificate() == foreign

    outcome = site.run()
    assert outcome.succeeded, outcome.message
    assert site.has_shop() and verifies(site.www, site.root) and key_id(Path(site.www["key"])) == old_key_id
    assert not site.run().changed


@pytest.mark.full
def test_a_self_signed_certificate_gets_the_name_if_the_item_is_self_signed(tmp_path):
    site = Site(tmp_path)
    site.www["issuer"] = "self_signed"
    site.install([WWW], "self_signed")
    assert site.run().succeeded and site.has_shop()


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(
    ("change", "cause"),
    [
        (lambda site: site.install([WWW, "old.example.com"]), "would lack DNS:old.example.com"),
        (lambda site: site.install([WWW], subject=f"/O=Example/CN={WWW}"), "would lack the subject"),
        (lambda site: site.install([WWW], purposes="serverAuth,clientAuth"), "would lack clientAuth"),
        (lambda site: site.install([WWW], site.other), "is not known to be that of the item"),
        (lambda site: site.www.update(issuer="self_signed") or site.install([WWW]), "would be self-signed"),
    ],
    ids=["name", "subject", "purpose", "other CA", "self-signed"],
)
def test_a_loss_or_another_issuer_is_a_problem_that_a_renewal_ends(tmp_path, change, cause):
    site = Site(tmp_path)
    foreign = change(site)

    def renew(problem):
        assert cause in problem.text and site.read_certificate() == foreign
        renewed = site.run(keyops_renew_before=times.format_time(times.now()), keyops_rotate_only=site.www["key"])
        assert renewed.succeeded, renewed.message

    problem_ends.check("foreign-certificate-lacks-names", lambda added: site.run(**added), "keyops_renew_before", renew)
    assert site.has_shop()


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("names", [[WWW, SHOP, "added.example.com"], [WWW, SHOP.upper()], ["*.example.com"]], ids=str)
def test_a_certificate_that_covers_the_names_stays(tmp_path, names):
    site = Site(tmp_path)
    foreign = site.install(names, site.other)
    outcome = site.run()
    assert outcome.succeeded, outcome.message
    assert site.read_certificate() == foreign


def test_a_certificate_for_another_purpose_is_a_problem(tmp_path):
    site = Site(tmp_path)
    site.install([WWW, SHOP], purposes="clientAuth")
    (problem,) = site.run().problems
    assert problem.id == PROBLEM and "lacks serverAuth" in problem.text


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(("names", "is_problem"), [([SHOP], True), (["*.example.com"], False)], ids=str)
def test_the_common_name_counts_if_the_item_has_no_other_name(tmp_path, names, is_problem):
    site = Site(tmp_path)
    del site.www["purpose"], site.www["names"]
    request = {"path": f"{site.www['key']}.csr", "subject": f"CN={WWW}", "extended_key_usage": ["serverAuth"]}
    site.www.update(usage="authentication", request=request)
    site.install(names, subject=f"/CN={SHOP}")
    outcome = site.run()
    assert [problem.id for problem in outcome.problems] == [PROBLEM] * is_problem
    assert outcome.succeeded != is_problem, outcome.message


@pytest.mark.full
def test_a_renewal_replaces_the_placeholder_of_an_item_without_a_purpose(tmp_path):
    site = Site(tmp_path)
    del site.www["purpose"], site.www["names"]
    request = {"path": f"{site.www['key']}.csr", "subject": f"CN={WWW}", "extended_key_usage": ["serverAuth"]}
    site.www.update(usage="authentication", request=request)
    site.install([WWW], "self_signed")
    assert [problem.id for problem in site.run().problems] == ["kept-placeholder"]

    renewed = site.run(keyops_renew_before=times.format_time(times.now()), keyops_rotate_only=site.www["key"])
    assert renewed.succeeded, renewed.message
    assert verifies(site.www, site.root) and site.run().succeeded
