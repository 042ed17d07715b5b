# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The key of a file or token CA is compared with the policy wherever it signs a certificate."""

from __future__ import annotations

import getpass
from pathlib import Path

import pytest
from issuers import authorities
from plays import host_side, problem_ends, story
from rotation.estate import Estate
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    IssuerRefused,
    PolicyRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.ca_records import Records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry

ON_TOKEN = {"usages": {"certificate_signing": {"protection": ["token"]}}}
RULE = "(rule usages.certificate_signing.protection: allows token)"


class Site:
    """One host with one item, and a CA whose key is an unencrypted file on the controller."""

    def __init__(self, directory: Path) -> None:
        scene = story.Scene(directory)
        self.host = scene.machine("web1")
        self.ca = authorities.authority(directory / "ca", days=900)
        self.estate = Estate(scene, self.host, self.ca)
        self.issuer = self.estate.issuer
        self.item = self.estate.item("www", algorithm="ec-p256", verify=False)
        self.key = Path(self.item["key"])
        self.certificate = Path(self.item["certificate"])

    def provision(self, policy: object = None, check_mode: bool = False) -> dict:
        options = {"issuer": self.issuer, "key_owner": "web1", "policy": policy}
        return self.host.run("provision", check_mode, keys=[self.item], **options)

    def rotate(self, **options: object) -> dict:
        return Roles(self.host).rotate([self.item], issuer=self.issuer, key_owner="web1", policy=ON_TOKEN, **options)

    def certify(self, policy: object, **options: object) -> dict:
        (item,) = key_options([self.item], "key_certificate", self.issuer)
        return self.host.run("key_certificate", keys=[{**item, **options}], policy=policy)

    def create_key_only(self) -> str:
        """Provision the key and its CSR without a certificate, and return the key ID."""
        result = self.host.run("provision", keys=[{**self.item, "issuer": False}], key_owner="web1")
        return result["generated"]["results"][0]["key_id"]

    def sign(self, csrs: list[str], **options: object) -> dict:
        options = {"policy": ON_TOKEN, "vault": None, **self.issuer["authority"], **options}
        return self.host.run("signed_certificates", requests=csrs, **options)

    def create_csr(self, name: str) -> str:
        return authorities.create_csr(self.host.folder, name, "keyUsage=critical,digitalSignature")

    def count_issued(self) -> int:
        return len(list(self.ca.folder.glob("ca-records/*/issued/*.pem")))


@pytest.fixture(name="site")
def _site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def count_citations(result: dict, rule: str = RULE) -> int:
    return sum(rule in warning for warning in result["warnings"])


def count_violations(reported: list[messages.Message]) -> int:
    return len({message for message in reported if message.id == "ca-key-violates-policy"})


@pytest.mark.parametrize("check_mode", [False, True])
def test_new_item_gets_neither_key_nor_certificate(site: Site, check_mode: bool) -> None:
    with pytest.raises(PolicyRefused, match="set enforce: false") as refusal:
        site.provision(ON_TOKEN, check_mode)
    assert RULE in str(refusal.value) and str(site.ca.key)[-30:] in str(refusal.value)
    assert not site.key.exists() and site.count_issued() == 0


@pytest.mark.parametrize(
    "rules",
    [
        {"protection": ["token"]},
        {"algorithms": ["ec-p384"]},
        {"encrypted_file": "required"},
        {"maximum_mode": "0600"},
        {"owners": [f"not-{getpass.getuser()}"]},
        {"groups": ["nobody-has-this"]},
    ],
    ids=lambda rules: next(iter(rules)),
)
def test_each_rule_refuses_a_first_certificate(site: Site, rules: dict) -> None:
    site.ca.key.chmod(0o640)
    site.create_key_only()
    policy = {"usages": {"certificate_signing": rules}}
    cited = rf"rule usages\.certificate_signing\.{next(iter(rules))}"
    with pytest.raises(PolicyRefused, match=cited):
        site.certify(policy)
    with pytest.raises(PolicyRefused, match=cited):
        site.sign([site.create_csr("other")], policy=policy)
    assert site.count_issued() == 0


@pytest.mark.parametrize(
    ("policy", "rule"),
    [
        ({"all_usages": {"maximum_mode": {"value": "0600", "enforce": False}}}, "rule all_usages.maximum_mode"),
        ("default", "rule all_usages.maximum_mode: allows 0640; set by default"),
        ("cnsa-2.0", "rule usages.certificate_signing.algorithms"),
        ({"usages": {"certificate_signing": {"protection": {"value": ["token"], "enforce": False}}}}, RULE),
    ],
)
def test_inherited_and_unenforced_rules_warn(site: Site, policy: object, rule: str) -> None:
    site.ca.key.chmod(0o644)
    site.create_key_only()
    assert count_citations(site.certify(policy), rule) == 1
    assert site.certificate.exists()


def test_a_rule_for_all_usages_refuses_only_a_first_certificate(site: Site, reported: list) -> None:
    site.ca.key.chmod(0o644)
    site.create_key_only()
    policy = {"all_usages": {"maximum_mode": "0600"}}
    with pytest.raises(PolicyRefused, match=r"rule all_usages\.maximum_mode"):
        site.certify(policy)
    site.certify({**policy, "usages": {"certificate_signing": {"maximum_mode": "0644"}}})
    site.certify(policy, renew=True)
    assert count_violations(reported) == 1
    assert site.count_issued() == 2


def test_compliant_ca_causes_no_warning(site: Site) -> None:
    site.ca.key.write_bytes(host_side.openssl("pkey", "-in", site.ca.key, "-aes256", "-passout", "pass:correct horse"))
    site.issuer["authority"]["key_passphrase"] = "correct horse"
    rules = {"encrypted_file": "required", "algorithms": ["ec-p256"], "maximum_mode": "0600"}
    assert count_citations(site.provision({"usages": {"certificate_signing": rules}}), "(rule ") == 0
    assert site.certificate.exists()


def test_key_on_a_token_is_evaluated_by_its_uri(site: Site) -> None:
    uri = "pkcs11:token=ca;object=ca?module-path=/usr/lib/token.so"
    issuer = registry.load({"authority": {"key": uri, "certificate": str(site.ca.certificate)}})
    strict = {"usages": {"certificate_signing": {"protection": ["token"], "encrypted_file": "required"}}}
    with messages.hold() as advice:
        issuer.check_signing_key(strict, "/", is_first=True)
    assert not advice
    with pytest.raises(PolicyRefused, match="stored on a token"):
        issuer.check_signing_key({"usages": {"certificate_signing": {"protection": ["file"]}}}, "/", is_first=True)


def test_unwritable_records_refuse_only_a_first_certificate(
    site: Site, tmp_path: Path, reported: list, monkeypatch: pytest.MonkeyPatch
) -> None:
    def check_writable(records: Records) -> None:  # simulated, because root may write anywhere
        if records.path.startswith(str(site.ca.folder)):
            raise FileError("the file system is read-only")

    monkeypatch.setattr(Records, "check_writable", check_writable)
    site.create_key_only()
    for check_mode in (True, False):
        with pytest.raises(IssuerRefused, match="unwritable-ca-records"):
            site.provision(check_mode=check_mode)
    site.issuer["authority"]["records"] = str(tmp_path / "records")
    site.provision()
    assert {message.id for message in reported} == {"new-ca-records"}
    reported.clear()

    del site.issuer["authority"]["records"]
    assert site.certify(None, renew=True)["changed"]
    csr = site.create_csr("renewal")
    assert site.sign([csr], policy=None, renewals=[csr])["results"][0]["issued"]
    assert [message.id for message in reported] == ["unwritable-ca-records"] * 2


def test_a_renewal_is_a_problem_and_an_idle_run_is_not(site: Site, reported: list) -> None:
    site.provision()
    site.provision(ON_TOKEN)
    assert count_violations(reported) == 0
    rule = {"value": ["token"]}
    policy = {"usages": {"certificate_signing": {"protection": rule}}}
    renew = problem_ends.call(lambda: site.certify(policy, renew=True))

    problem_ends.check("ca-key-violates-policy", renew, "enforce: false", lambda _problem: rule.update(enforce=False))

    assert site.count_issued() == 3


def test_key_that_replaces_a_missing_one_is_certified(site: Site, reported: list) -> None:
    site.provision()
    site.key.unlink()
    site.item["lost"] = "replace"
    site.provision(ON_TOKEN)
    assert count_violations(reported) == 1
    assert site.key.exists() and site.count_issued() == 2


def test_rotation_is_done_and_is_a_problem(site: Site, reported: list) -> None:
    key_id = site.provision()["generated"]["results"][0]["key_id"]
    result = site.rotate(key_ids=[key_id])
    assert result["outcomes"][site.item["key"]]["outcome"] == "rotated"
    assert count_violations(reported) == 1


@pytest.mark.parametrize("replaces_key", [False, True])
def test_rotation_does_not_obtain_a_first_certificate(site: Site, replaces_key: bool) -> None:
    key_id = site.create_key_only()
    result = site.rotate(key_ids=[key_id] if replaces_key else [])
    assert result["error_class"] == "PolicyRefused" and RULE in result["msg"]
    assert site.count_issued() == 0 and not Path(f"{site.key}.next").exists()


def test_compromised_key_is_replaced_even_without_a_certificate(site: Site, reported: list) -> None:
    result = site.rotate(compromised=[site.create_key_only()])
    assert result["outcomes"][site.item["key"]]["outcome"] == "rotated"
    assert count_violations(reported) == 1


def test_batch_refuses_only_first_certificates(site: Site, reported: list) -> None:
    first, renewal = site.create_csr("first"), site.create_csr("renewal")
    result = site.sign([first, renewal], renewals=[renewal], on_refusal="skip")
    refused, signed = result["results"]
    assert refused["issued"] is None and RULE in refused["error"] and refused["issued_by"] == signed["issued_by"]
    assert host_side.openssl("x509", "-noout", "-pubkey", stdin=signed["issued"].encode()) == host_side.openssl(
        "req", "-noout", "-pubkey", stdin=renewal.encode()
    )
    assert count_violations(reported) == 1 and site.count_issued() == 1


def test_crl_is_signed_although_every_csr_is_refused(site: Site) -> None:
    result = site.sign([site.create_csr("first")], on_refusal="skip")
    assert RULE in result["results"][0]["error"] and site.count_issued() == 0
    assert list(site.ca.folder.rglob("crl.der"))


def test_hosts_with_different_policies_share_no_batch(site: Site) -> None:
    site.create_key_only()
    site.issuer["authority"]["host"] = "ca1"
    strict = {"usages": {"certificate_signing": {"encrypted_file": "required"}}}
    rows = [site.certify(policy)["waiting"][0] for policy in (None, strict, strict)]
    assert rows[0]["batch"] != rows[1]["batch"] == rows[2]["batch"]
    assert not rows[0]["is_renewal"]
