# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""ACME against pebble on this machine: DNS-01, renewal information, failures, and whose certificates are revoked."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import josepy
import pytest
import requests
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from faults.outside import key_id
from issuers.authorities import create_csr, verify_with_openssl
from issuers.new_fleet import NewFleet
from issuers.pebble import Pebble, start_pebble
from issuers.scripted_acme import identify_for_renewal, run_module, start_scripted_server
from plays import own_plays, story
from plays.local_play import Controller, parse_changed_counts

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import (
    CheckContext,
    IssuerContext,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration

PAGE = Path(__file__).parents[3] / "docs/how-to/tls.md"


@pytest.fixture(name="pebble", scope="module")
def _pebble(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pebble]:
    with start_pebble(tmp_path_factory.mktemp("acme") / "pebble", reuses_authorizations=True) as pebble:
        yield pebble


def describe_key(folder: Path, name: str, *names: str) -> dict:
    asked = {"path": str(folder / f"{name}.csr"), "subject": f"CN={names[0]}", "extended_key_usage": ["serverAuth"]}
    key = {"key": str(folder / f"{name}.key"), "usage": "authentication", "algorithm": "ec-p256", "verify": False}
    return {**key, "request": {**asked, "subject_alt_name": [f"DNS:{each}" for each in names]}}


def test_dns_validation_and_renewal_information(pebble: Pebble, tmp_path: Path) -> None:
    """Pebble has no renewal information, so another server adds it to pebble's directory."""
    host, controller = story.Machine("web1", tmp_path, tmp_path / "vault.db"), Controller(tmp_path)
    with start_scripted_server(tmp_path / "front") as front, requests.Session() as session:
        session.trust_env = False
        directory = session.get(pebble.settings["directory"], verify=pebble.settings["ca_cert"], timeout=60).json()
        front.answers["/dir"] = [(200, {**directory, "renewalInfo": f"{front.url}/ari"}, {})]
        trusted = tmp_path / "trusted.pem"
        trusted.write_text(Path(front.ca_cert).read_text() + Path(pebble.settings["ca_cert"]).read_text())
        own = {"directory": f"{front.url}/dir", "ca_cert": str(trusted), "dns_tasks": pebble.dns.write_tasks(tmp_path)}
        keys = [describe_key(tmp_path, name, f"{name}.example.com") for name in ("kept", "later", "unknown")]
        keys[0]["reuse_key"] = True
        keys.append(describe_key(tmp_path, "wild", "wild.example.com", "*.wild.example.com"))
        variables = {"keyops_keys": keys, "keyops_issuer": {"acme": {**pebble.settings, **own}}}
        variables["keyops_state_dir"] = str(tmp_path / "state")
        controller.start_file(
            host,
            "keyops.lifecycle.provision",
            "--check",
            "-e",
            json.dumps({**variables, "keyops_vault": {"path": str(host.vault_path), "create": True}}),
        ).finish()
        assert not front.seen
        controller.playbook(host, "provision", variables)
        assert (pebble.folder / "dns.log").read_text().count("Removed DNS-01 TXT challenge") == 5

        def look() -> dict[str, tuple[str, str]]:
            names = [Path(key["key"]).stem for key in keys]
            assert all(
                "OK" in verify_with_openssl(pebble.root, (tmp_path / f"{name}.pem").read_text()) for name in names
            )
            return {
                name: (key_id(tmp_path / f"{name}.key"), identify_for_renewal(tmp_path / f"{name}.pem"))
                for name in names
            }

        before = look()
        for name, year in (("kept", 2020), ("wild", 2020), ("later", 2900)):
            window = {"start": f"{year}-01-01T00:00:00.5Z", "end": f"{year}-01-03T00:00:00+01:00"}
            front.answers[f"/ari/{before[name][1]}"] = [(200, {"suggestedWindow": window}, {})]
        printed = controller.playbook(host, "rotate rotate", variables)
    after = look()
    assert {name: [old != new for old, new in zip(before[name], after[name], strict=True)] for name in before} == {
        "kept": [False, True],
        "wild": [True, True],
        "later": [False, False],
        "unknown": [False, False],
    }
    assert len(set(parse_changed_counts(printed, host))) == 1, "the second rotation changed nothing"
    assert "unknown.key: no renewal information" in " ".join(printed.split())


def test_a_failure_keeps_the_other_certificates_and_leaves_no_challenge(pebble: Pebble, tmp_path: Path) -> None:
    host = story.Machine("web1", tmp_path, tmp_path / "vault.db")
    (tmp_path / "www").mkdir()
    keys = [describe_key(tmp_path, name, f"{name}.example.org") for name in ("unresolved", "mistyped", "bad", "good")]
    keys[0]["issuer"] = {"acme": {**pebble.settings, "webroot": str(tmp_path / "www")}}
    keys[1]["issuer"] = {"acme": {**pebble.settings, "webroot": str(tmp_path / "wwww")}}
    keys[2]["request"]["subject_alt_name"].append("email:bad@example.org")
    issuer = {"acme": {**pebble.settings, "dns_tasks": pebble.dns.write_tasks(tmp_path)}}
    variables = {"keyops_keys": keys, "keyops_issuer": issuer, "keyops_state_dir": str(tmp_path / "state")}
    failed = Controller(tmp_path).start_playbook(host, "provision", variables)
    assert failed.process.wait(600) == 2, failed.text()
    messages = " ".join(re.findall(r'"msg": "No certificate for (?:[^"\\]|\\.)*', failed.text().replace("\n", " ")))
    named = {name for name in ("unresolved", "mistyped", "bad", "good") if f"{name}.key" in messages}
    assert named == {"unresolved", "mistyped", "bad"}
    assert [path.name for path in tmp_path.glob("*.pem")] == ["good.pem"]
    assert not list((tmp_path / "www/.well-known/acme-challenge").iterdir()) and not (tmp_path / "wwww").exists()


def test_hosts_with_one_wildcard_name_reuse_the_first_authorization(pebble: Pebble, tmp_path: Path) -> None:
    fleet = NewFleet(tmp_path, "lb1", "lb2", "lb3")
    issuer = {"acme": {**pebble.settings, "dns_tasks": pebble.dns.write_tasks(tmp_path)}}
    items = [fleet.declare(host, "star", "tls_server", issuer, names=["*.lb.example.net"]) for host in fleet.hosts]

    run = own_plays.run(fleet, [own_plays.build_play("all", own_plays.include("provision"))])

    assert run.returncode == 0, run.stdout
    assert all("OK" in verify_with_openssl(pebble.root, Path(item["certificate"]).read_text()) for item in items)
    changes = re.findall(r"(Added|Removed) DNS-01.*lb\.example\.net", (pebble.folder / "dns.log").read_text())
    assert changes == ["Added", "Removed"]


def test_challenges_are_withdrawn_after_their_publication_has_failed(pebble: Pebble, tmp_path: Path) -> None:
    fleet = NewFleet(tmp_path, "web1")
    report = {"debug": {"msg": "{{ keyops_dns_challenge.state }} {{ keyops_dns_challenge.records[0].name }}"}}
    (tmp_path / "dns.yml").write_text(
        json.dumps([{**report, "failed_when": "keyops_dns_challenge.state == 'present'"}])
    )
    fleet.declare("web1", "half", "tls_server", {"acme": {**pebble.settings, "dns_tasks": str(tmp_path / "dns.yml")}})

    run = own_plays.run(fleet, [own_plays.build_play("all", own_plays.include("provision"))])

    assert run.returncode == 2
    assert "the challenges were not published" in run.stdout
    assert "absent _acme-challenge.half.example.com" in run.stdout


def issue(pebble: Pebble, settings: dict, *csrs: str) -> list[str]:
    """All CSRs get the first one's order, as from a server that reuses pending orders."""
    (order,) = run_module("acme_order", acme=settings, orders=[{"request": csrs[0]}])["results"]
    for record in order["challenges"]:
        pebble.dns.add_txt(record["name"], record["value"])
    result = run_module("acme_certificates", acme=settings, orders=[{**order, "request": csr} for csr in csrs])
    assert not result.get("failed"), result
    return [row["issued"] for row in result["results"]]


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("algorithm", ["rsa-2048", "ec-p384", "ec-p521"])
def test_keys_with_the_same_names_get_their_own_certificates(pebble: Pebble, tmp_path: Path, algorithm: str) -> None:
    account = {"key": str(tmp_path / "account.key"), "passphrase": "a long passphrase"}
    story.Machine("controller", tmp_path, tmp_path / "vault.db").run(
        "private_key", keys=[{**account, "usage": "authentication", "algorithm": algorithm}]
    )
    own = {"account_key": account["key"], "account_key_passphrase": account["passphrase"], "dns_tasks": "/dns.yml"}
    csrs = [create_csr(tmp_path, name, "subjectAltName=DNS:twin.example.com") for name in ("a", "b")]
    issued = issue(pebble, {**pebble.settings, **own}, *csrs)
    assert [x509.load_pem_x509_certificate(pem.encode()).public_key() for pem in issued] == [
        x509.load_pem_x509_csr(pem.encode()).public_key() for pem in csrs
    ]


def test_only_its_own_certificates_are_revoked(pebble: Pebble, tmp_path: Path) -> None:
    settings = {**pebble.settings, "dns_tasks": "/dns.yml"}
    (issued,) = issue(pebble, settings, create_csr(tmp_path, "a", "subjectAltName=DNS:own.example.com"))
    real, key = x509.load_pem_x509_certificate(issued.encode()), ec.generate_private_key(ec.SECP256R1())
    validity = (real.not_valid_before_utc, real.not_valid_after_utc)
    copy = x509.CertificateBuilder(
        real.issuer, real.subject, key.public_key(), real.serial_number, *validity, list(real.extensions)
    )
    twin = copy.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()

    def revoke(pem: str, check_mode: bool = False, **changed: str) -> tuple[str, bool]:
        options = {"acme": {**settings, **changed}, "certificates": [pem], "reason": "keyCompromise"}
        (row,) = run_module("acme_revocation", check_mode, **options)["results"]
        return row["state"], row["changed"]

    assert revoke(twin) == revoke(issued, account_key=str(tmp_path / "a.key")) == ("unknown", False)
    assert revoke(issued, check_mode=True) == ("revoked", True)
    assert pebble.read_revocation(issued) is None
    assert [revoke(issued), revoke(issued), revoke(twin)] == [("revoked", True), ("revoked", False), ("unknown", False)]


def issue_directly(settings: dict, *csrs: str) -> dict:
    """Issue as the role provision does, for a host that must not be called."""
    issuer = registry.load({"acme": settings})
    issuer.validate("/a.key")
    issuer.check(CheckContext("authentication", None, "/"))
    context = IssuerContext(None, "/", lambda *_: pytest.fail("a challenge was published"))
    return issuer.issue([{"request": csr, "replaces": None} for csr in csrs], context)


def test_only_a_pending_challenge_needs_a_challenge_type(pebble: Pebble, tmp_path: Path) -> None:
    known = create_csr(tmp_path, "known", "subjectAltName=DNS:*.known.example.com")
    new = create_csr(tmp_path, "new", "subjectAltName=DNS:new.example.com")
    issue(pebble, {**pebble.settings, "dns_tasks": "/dns.yml"}, known)

    refused, issued = issue_directly(pebble.settings, new, known)["results"]

    assert "acme.webroot, acme.dns_tasks: the CA has not authorized new.example.com" in refused["error"]
    assert "stdin: OK" in verify_with_openssl(pebble.root, issued["issued"])
    alone = issue_directly(pebble.settings, new)
    assert alone["error_class"] == OptionError.__name__ and alone["results"] == [refused]


def test_the_preferred_chain(pebble: Pebble, tmp_path: Path) -> None:
    csr = create_csr(tmp_path, "a", "subjectAltName=DNS:chain.example.com")
    issue(pebble, {**pebble.settings, "dns_tasks": "/dns.yml"}, csr)
    alternate = tmp_path / "alternate.pem"
    alternate.write_text(pebble.read_root(1))
    name = x509.load_pem_x509_certificate(alternate.read_bytes()).subject.rfc4514_string().removeprefix("CN=")

    with messages.hold() as advice:
        chosen = issue_directly({**pebble.settings, "preferred_chain": name}, csr)
    assert "stdin: OK" in verify_with_openssl(alternate, chosen["results"][0]["issued"]) and not advice

    with messages.hold() as advice:
        default = issue_directly({**pebble.settings, "preferred_chain": "No Such Root"}, csr)
    assert "stdin: OK" in verify_with_openssl(pebble.root, default["results"][0]["issued"])
    (warning,) = advice
    assert "no chain to 'No Such Root'" in warning.cause and name in warning.cause


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("key_type", ["RSA", "EC"])
def test_the_account_key_of_certbot(pebble: Pebble, tmp_path: Path, key_type: str) -> None:
    """The JWK is written with josepy, as certbot does. It must reach the account that the same key has as PEM."""
    key = rsa.generate_private_key(65537, 2048) if key_type == "RSA" else ec.generate_private_key(ec.SECP384R1())
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "account.key").write_bytes(pem)
    (tmp_path / "private_key.json").write_text(josepy.JWK.load(pem).json_dumps())
    csr = create_csr(tmp_path, "a", "subjectAltName=DNS:certbot.example.com")
    (earlier,) = issue(
        pebble, {**pebble.settings, "account_key": str(tmp_path / "account.key"), "dns_tasks": "/dns.yml"}, csr
    )

    settings = {**pebble.settings, "account_key": str(tmp_path / "private_key.json")}
    assert issue_directly(settings, csr)["results"][0]["issued"]
    run_module("acme_revocation", acme=settings, certificates=[earlier], reason="keyCompromise")
    assert pebble.read_revocation(earlier) == 1


def test_the_issuers_of_the_page_are_issuers() -> None:
    texts = re.findall(r"^```yaml\n(keyops_issuer:\n  acme:.*?)^```$", PAGE.read_text(), re.DOTALL | re.MULTILINE)
    assert len(texts) == 2
    for text in texts:
        issuer = yaml.safe_load(text.replace("{{ inventory_dir }}", "/inventory"))["keyops_issuer"]
        assert issuers.get_issuer(Declaration({"key": "/a.key", "request": {"path": "/a.csr"}}), issuer) == issuer
