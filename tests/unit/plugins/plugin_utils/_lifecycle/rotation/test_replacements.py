# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later


"""A certificate that is less usable than the one in use is refused, and ordered again later; openssl is the CA."""

from __future__ import annotations

import datetime
import ssl
from functools import partial
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from issuers.authorities import authority, signed_by_openssl
from issuers.new_fleet import NewFleet
from plays import problem_ends, story
from rotation.estate import Estate
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued, issuing

NAMES = ["DNS:shop.example.com", "DNS:www.example.com"]
#: The first certificate lasts 90 days. It is due after 60 and overdue after 75.
DUE = 61


class Site:
    """A host with one certified key, whose CA has since begun to leave out the name of the shop."""

    def __init__(self, scene, monkeypatch, **options):
        self.scene = scene
        self.host = scene.machine("web1")
        self.ca = authority(scene.folder / "ca", days=900)
        self.estate = Estate(scene, self.host, self.ca)
        self.item = self.estate.item("www", algorithm="ec-p256", verify=False, **options)
        self.item["request"].update(subject="CN=www", subject_alt_name=list(NAMES))
        issuer = {"authority": {**self.estate.issuer["authority"], "days": 90}}
        self.settings = {"issuer": issuer, "key_owner": "web1", "recovery_groups": scene.groups()}
        self.host.run("provision", keys=[self.item], **self.settings)

        self.granted = NAMES[1:]
        self.orders = 0
        self._monkeypatch = monkeypatch
        self._start = times.now()
        monkeypatch.setattr(issuing, "submit", lambda _issuer, orders, _context: [self._answer(orders[0]["request"])])

    def _answer(self, csr):
        self.orders += 1
        return issuing.IssuerReply(self.issue(csr))

    def issue(self, csr):
        profile = self.scene.folder / "profile"
        profile.write_text(f"subjectAltName={','.join(self.granted)}" if self.granted else "")
        return signed_by_openssl(self.ca, csr, "-extfile", profile, "-days", "400")

    def rotate(self, day, **options):
        """Run on this day after the first certificate, and return the key's error, or None."""
        self._monkeypatch.setattr(times, "now", partial(self._start.__add__, datetime.timedelta(days=day)))
        result = Roles(self.host).rotate([self.item], **{**self.settings, **options})
        error = result["outcomes"].get(self.item["key"], {}).get("error")
        return error and error["message"]

    def revoke(self):
        ca = {"key": str(self.ca.key), "certificate": str(self.ca.certificate)}
        certificates = [Path(self.item["certificate"]).read_text()]
        controller = self.scene.machine("controller")
        controller.run("revoked_certificates", **ca, certificates=certificates, reason="cessationOfOperation")

    def read_pair(self):
        return Path(self.item["key"]).read_bytes(), Path(self.item["certificate"]).read_bytes()

    def list_names(self):
        return sorted(issued.read(Path(self.item["certificate"]).read_text()).names[1])


@pytest.fixture(name="agents", scope="module")
def _agents(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("agents")).agents


@pytest.fixture(name="site", params=[False, True], ids=["successor", "same key"])
def _site(request, tmp_path, agents, monkeypatch):
    return Site(story.Scene(tmp_path, agents), monkeypatch, reuse_key=request.param)


def test_orders_are_repeated_after_1_2_and_4_days_and_in_every_run_once_overdue(site):
    pair = site.read_pair()
    ordering_days = []
    for day in (61, 61.5, 62, 63, 64, 67, 68, 71, 72, 75.5, 75.6):
        orders = site.orders
        assert "(certificate-lacks-names)" in site.rotate(day)
        ordering_days += [day] * (site.orders - orders)
    assert ordering_days == [61, 62, 64, 68, 72, 75.5, 75.6]
    assert site.read_pair() == pair

    site.granted = NAMES
    assert site.rotate(75.7) is None
    assert site.read_pair() != pair and site.list_names() == NAMES


def test_check_mode_predicts_a_refusal_that_still_applies(site):
    site.rotate(DUE)
    assert "(certificate-lacks-names)" in site.rotate(DUE + 0.1, check_mode=True)
    assert site.rotate(DUE + 1, check_mode=True) is None and site.orders == 1


def test_removing_the_name_from_the_item_orders_at_once(site):
    site.rotate(DUE)
    site.item["request"]["subject_alt_name"] = NAMES[1:]
    assert site.rotate(DUE + 0.1) is None
    assert site.list_names() == NAMES[1:]


def test_a_request_to_renew_orders_at_once(site):
    site.rotate(DUE)
    site.granted = NAMES
    requested = times.format_time(times.now() + datetime.timedelta(minutes=1))
    assert site.rotate(DUE + 0.1, renew_before=requested) is None
    assert site.orders == 2


def test_a_certificate_that_expires_within_two_days_is_replaced_anyway(site):
    assert site.rotate(87.5)
    assert site.rotate(88.5) is None
    assert site.list_names() == NAMES[1:]


def test_a_banned_key_gets_a_successor_that_is_younger_than_the_ban(tmp_path, agents, monkeypatch):
    site = Site(story.Scene(tmp_path, agents), monkeypatch)
    site.rotate(DUE)
    refused_key = Path(site.item["key"] + ".next").read_bytes()
    stolen = issued.read(Path(site.item["certificate"]).read_text()).facts.key_id
    controller = site.scene.machine("controller")
    controller.hosts = ["web1"]
    controller.run("key_compromise", key_ids=[stolen], reason="a test", recovery_groups=site.scene.groups())

    assert site.rotate(DUE + 0.1) is None
    assert site.list_names() == NAMES[1:] and site.read_pair()[0] != refused_key


def test_a_revoked_certificate_is_replaced_anyway(site, reported):
    assert "(certificate-lacks-names)" in site.rotate(DUE)
    site.revoke()
    reported.clear()

    assert site.rotate(DUE + 0.1) is None
    assert site.list_names() == NAMES[1:]
    assert "certificate-lacks-names" in [message.id for message in reported]


def test_a_revoked_certificate_is_replaced_anyway_by_one_for_the_same_key(tmp_path, agents, monkeypatch):
    site = Site(story.Scene(tmp_path, agents), monkeypatch)
    (order,) = site.estate.list_orders([site.item])
    order.update(renew=True, issued=site.issue(Path(site.item["request"]["path"]).read_text()))
    with pytest.raises(KeyopsError, match="certificate-lacks-names"):
        site.host.run("key_certificate", keys=[order])
    site.revoke()

    site.host.run("key_certificate", keys=[order])

    assert site.list_names() == NAMES[1:]


def test_a_certificate_with_only_a_common_name_is_refused(site):
    pair = site.read_pair()
    site.item["request"].update(subject="CN=www.example.com", subject_alt_name=[])
    site.granted = []
    assert "(no-alternative-name)" in site.rotate(DUE)
    assert site.read_pair() == pair


def test_a_signature_of_an_unknown_algorithm_is_refused(site, monkeypatch):
    issue = site.issue

    def issue_with_unknown_algorithm(csr):
        leaf = ssl.PEM_cert_to_DER_cert(issue(csr))
        leaf = leaf.replace(der.oid("1.2.840.10045.4.3.2"), der.oid("1.2.840.10045.4.3.9"))
        return ssl.DER_cert_to_PEM_cert(leaf) + site.ca.certificate.read_text()

    monkeypatch.setattr(site, "issue", issue_with_unknown_algorithm)
    site.granted = NAMES
    pair = site.read_pair()
    assert "(unverified-signature)" in site.rotate(DUE)
    assert site.read_pair() == pair


def test_a_supplied_certificate_is_compared_too(tmp_path, agents, monkeypatch):
    site = Site(story.Scene(tmp_path, agents), monkeypatch, reuse_key=True)
    pair = site.read_pair()
    csr = Path(site.item["request"]["path"]).read_text()
    supplied = Path(site.item["certificate"] + ".next")
    supplied.write_text(site.issue(csr))
    assert "(certificate-lacks-names)" in site.rotate(1, issuer=None)
    assert site.read_pair() == pair

    site.granted = NAMES
    supplied.write_text(site.issue(csr))
    assert site.rotate(1, issuer=None) is None
    assert site.read_pair() != pair


def test_a_ca_certificate_without_its_path_length_is_not_installed(tmp_path, monkeypatch):
    root = authority(tmp_path / "root", days=900)
    profile = tmp_path / "profile"
    profile.write_text("basicConstraints=critical,CA:TRUE")

    def submit(_issuer, orders, _context):
        return [issuing.IssuerReply(signed_by_openssl(root, orders[0]["request"], "-extfile", profile, "-days", "400"))]

    monkeypatch.setattr(issuing, "submit", submit)
    fleet = NewFleet(tmp_path, "ca1")
    issuer = {"authority": {"key": str(root.key), "certificate": str(root.certificate)}}
    item = fleet.declare("ca1", "issuing", "ca", issuer, path_length=0)

    outcome = fleet.provision()

    assert not outcome.succeeded and "(certificate-lacks-ca-limits)" in outcome.message
    assert not Path(item["certificate"]).exists()


def test_a_missing_extension_stops_no_renewal_and_fails_each_run_until_it_is_not_requested(site, monkeypatch):
    def issue_without_extension(_issuer, orders, _context):
        csr = x509.load_pem_x509_csr(orders[0]["request"].encode())
        ca_key = serialization.load_pem_private_key(site.ca.key.read_bytes(), None)
        ca = x509.load_pem_x509_certificate(site.ca.certificate.read_bytes())
        start = times.now() - datetime.timedelta(hours=1)
        end = start + datetime.timedelta(days=90)
        builder = x509.CertificateBuilder(
            ca.subject, csr.subject, csr.public_key(), x509.random_serial_number(), start, end
        )
        for extension in csr.extensions:
            if extension.oid != x509.TLSFeature.oid:
                builder = builder.add_extension(extension.value, extension.critical)
        certificate = builder.sign(ca_key, hashes.SHA256())
        return [issuing.IssuerReply(certificate.public_bytes(serialization.Encoding.PEM).decode())]

    def renew():
        assert site.rotate(DUE) is None

    monkeypatch.setattr(issuing, "submit", issue_without_extension)
    request = site.item["request"]
    request["tls_feature"] = ["status_request"]
    pair = site.read_pair()

    assert [problem.id for problem in problem_ends.call(renew)({}).problems] == ["certificate-lacks-requested-content"]
    assert site.read_pair() != pair
    provision = problem_ends.call(lambda: site.host.run("provision", keys=[site.item], **site.settings))
    problem_ends.check("certificate-lacks-requested-content", provision, "Remove", lambda _: request.pop("tls_feature"))
