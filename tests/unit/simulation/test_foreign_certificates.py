# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""apply replaces another tool's certificate only if its clients will accept the new one."""

import os
from pathlib import Path

import pytest
import yaml
from faults.outside import key_id
from issuers.new_fleet import NewFleet, build_issuer, verifies
from plays import problem_ends
from plays.host_side import openssl
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times

PROBLEM = "foreign-certificate-kept"
WWW, SHOP = "www.example.com", "shop.example.com"


class Site(NewFleet):
    """web1 has a key and a certificate from OpenSSL. Its item has the names www and shop, and ``keyops_issuer``."""

    has_vault = True

    def __init__(self, directory, ca_host=None):
        super().__init__(directory, "ca1", "web1")
        self.root = self.declare("ca1", "root", "ca", "self_signed")
        self.other = self.declare("ca1", "other", "ca", "self_signed")
        assert self.run().succeeded
        self.issuer = self.hosts["web1"]["keyops_issuer"] = build_issuer(self.root, ca_host, days=90)
        self.www = self.declare("web1", "www", "tls_server", None, names=[WWW, SHOP])
        del self.www["issuer"]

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
        shared = (
            {"keyops_vault": {"path": f"{self.directory}/vault/vault.db", "create": True}} if self.has_vault else {}
        )
        return self.play(Run(playbook, variables, check_mode=check_mode), **shared)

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
        (lambda site: site.install([WWW, SHOP, "old.example.com"]), "lacks DNS:old.example.com"),
        (lambda site: site.install(["*.example.com"]), "lacks DNS:*.example.com"),
        (lambda site: site.install([WWW, SHOP], purposes="serverAuth,clientAuth"), "lacks clientAuth"),
        (
            lambda site: (
                site.www.update(purpose="tls_client")
                or site.install([WWW, SHOP], subject=f"/O=Example/CN={WWW}", purposes="clientAuth")
            ),
            "lacks the subject",
        ),
    ],
    ids=["name", "wildcard", "purpose", "client's subject"],
)
def test_a_loss_is_a_problem_that_a_renewal_of_that_key_ends(tmp_path, change, cause):
    site = Site(tmp_path)
    foreign = change(site)

    def renew(problem):
        assert cause in problem.text and site.read_certificate() == foreign
        assert not site.run(keyops_renew_before=times.format_time(times.now())).succeeded
        assert site.read_certificate() == foreign
        renewed = site.run(keyops_renew_before=times.format_time(times.now()), keyops_rotate_only=site.www["key"])
        assert renewed.succeeded, renewed.message

    problem_ends.check("foreign-certificate-kept", lambda added: site.run(**added), "keyops_renew_before", renew)
    assert site.has_shop()


@pytest.mark.parametrize(("ca_host", "has_vault"), [(None, True), ("ca1", True), ("ca1", False)])
def test_another_ca_is_a_problem_from_the_first_run_until_the_item_names_an_issuer(tmp_path, ca_host, has_vault):
    site = Site(tmp_path, ca_host)
    site.has_vault = has_vault
    foreign = site.install([WWW, SHOP], site.other)
    old_key_id = key_id(Path(site.www["key"]))

    def move(_problem):
        due = site.run(keyops_rotate_key_ids=[old_key_id])
        assert not due.succeeded and PROBLEM in due.screen
        assert site.read_certificate() == foreign and key_id(Path(site.www["key"])) == old_key_id
        site.www["issuer"] = site.issuer
        assert site.run(keyops_rotate_key_ids=[old_key_id]).succeeded

    problem_ends.check("foreign-certificate-kept", lambda added: site.run(**added), "the item's own issuer", move)
    assert verifies(site.www, site.root)


def test_a_csr_for_the_operator_must_have_the_names_of_the_certificate(tmp_path):
    site = Site(tmp_path)
    site.install([WWW, SHOP])
    site.www.update(issuer=False, names=[WWW])

    def list_advice(**variables):
        return [warning for warning in site.run(**variables).warnings if "its CSR lacks" in warning]

    due = {"keyops_renew_before": times.format_time(times.now())}
    assert not list_advice()
    (advice,) = list_advice(**due)
    assert f"DNS:{SHOP}" in advice

    site.www["names"].append(SHOP)
    assert not list_advice(**due)


def test_a_banned_key_gets_a_certificate_of_the_default_issuer(tmp_path):
    site = Site(tmp_path)
    site.install([WWW, SHOP], site.other)
    assert not site.run().succeeded
    site.run("compromise", keyops_compromised_keys=[key_id(Path(site.www["key"]))], keyops_reason="stolen")
    assert verifies(site.www, site.root)


@pytest.mark.parametrize(("is_from_issuer", "expected"), [(False, False), (True, None)])
def test_adopt_leaves_the_certificate_of_another_ca_to_the_operator(tmp_path, is_from_issuer, expected):
    site = Site(tmp_path)
    site.install([WWW, SHOP], site.root if is_from_issuer else site.other)
    site.hosts["web1"].update(keyops_keys=[], keyops_audit_paths=[str(tmp_path / "web1")])

    outcome = site.run("adopt", keyops_hosts="web1", keyops_adopt_dir=str(tmp_path / "adopted"))

    assert outcome.succeeded and "each renewal will fail the run" in outcome.screen
    (item,) = yaml.safe_load((tmp_path / "adopted/web1.yml").read_text())["keyops_keys"]
    assert item.get("issuer") is expected
    site.hosts["web1"]["keyops_keys"] = [item]
    assert site.run().succeeded


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("subject", [f"/CN={WWW}", f"/O=Example/CN={WWW}"])
def test_a_server_s_certificate_with_the_names_stays(tmp_path, subject):
    site = Site(tmp_path)
    foreign = site.install([WWW, SHOP.upper()], subject=subject)
    outcome = site.run()
    assert outcome.succeeded and "another tool" not in outcome.screen, outcome.message
    assert site.read_certificate() == foreign


def test_the_common_name_counts_if_the_item_has_no_other_name(tmp_path):
    site = Site(tmp_path)
    del site.www["purpose"], site.www["names"]
    request = {"path": f"{site.www['key']}.csr", "subject": f"CN={WWW}", "extended_key_usage": ["serverAuth"]}
    site.www.update(usage="authentication", request=request)
    foreign = site.install([SHOP], subject=f"/CN={SHOP}")
    outcome = site.run()
    assert not outcome.succeeded and f"lacks the common name {WWW}" in outcome.screen
    assert site.read_certificate() == foreign


@pytest.mark.full
def test_a_renewal_replaces_the_placeholder_of_an_item_without_a_purpose(tmp_path):
    site = Site(tmp_path)
    del site.www["purpose"], site.www["names"]
    request = {"path": f"{site.www['key']}.csr", "subject": f"CN={WWW}", "extended_key_usage": ["serverAuth"]}
    site.www.update(usage="authentication", request=request)
    site.install([WWW], "self_signed")
    assert [problem.id for problem in site.run().problems] == [PROBLEM]

    renewed = site.run(keyops_renew_before=times.format_time(times.now()), keyops_rotate_only=site.www["key"])
    assert renewed.succeeded, renewed.message
    assert verifies(site.www, site.root) and site.run().succeeded
