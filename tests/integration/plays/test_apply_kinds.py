# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook apply with pebble, SoftHSM, a LUKS image, and CAs on other hosts. Other programs verify the results.

Each test has a first run, an idle run, an edit, and a night on which the keys are due.
"""

import contextlib
import datetime
import re
import sqlite3
from pathlib import Path

import pytest
import requests
from cryptography.hazmat.primitives.asymmetric import ec
from faults.outside import key_id
from hsm import token_scene, tokens
from issuers import authorities
from issuers.new_fleet import build_issuer, verifies
from issuers.pebble import start_pebble
from issuers.scripted_acme import identify_for_renewal, start_scripted_server
from luks import luks_images
from plays import host_side, story
from plays.project import Project, list_names, read_certificate

pytestmark = pytest.mark.full

PIN = "user-pin-1"


@pytest.fixture
def project(tmp_path):
    project = Project(tmp_path)
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    return project


def declare(project, name, **options):
    """Return the item of a TLS server's key in a file."""
    return {
        "key": f"{project.keys}/{name}.key",
        "certificate": f"{project.keys}/{name}.pem",
        "purpose": "tls_server",
        "algorithm": "ec-p256",
        "names": [f"{name}.example.com"],
        **options,
    }


def apply(project, *arguments):
    """Run the playbook twice. The first run is in check mode: it must predict a change, and write no PEM file."""
    before = read_pem_files(project)
    predicted = project.run("apply", "--check", "--diff", *arguments).require_success()
    assert re.search(r"changed=[1-9]", predicted), predicted
    assert read_pem_files(project) == before
    project.run("apply", *arguments).require_success()


def read_pem_files(project):
    return {path: path.read_bytes() for path in project.directory.rglob("*") if path.suffix in (".key", ".pem")}


def assert_idle(project, *arguments):
    output = project.run("apply", *arguments).require_success()
    assert set(re.findall(r"changed=(\d+)", output)) == {"0"}, output


def format_now():
    return datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def read_certified_key(item):
    return read_certificate(Path(item["certificate"])).public_key()


def assert_certified(item, root, days_later=0):
    """Assert that the certificate of a key file has the item's names, the file's key, and a chain to the root."""
    certificate = Path(item["certificate"])
    moment = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days_later, minutes=1)
    verdict = authorities.verify_with_openssl(root, certificate.read_text(), "-attime", str(int(moment.timestamp())))
    assert "stdin: OK" in verdict
    assert sorted(list_names(certificate)) == sorted(item["names"])
    certified = host_side.openssl("x509", "-in", certificate, "-noout", "-pubkey")
    assert certified == host_side.openssl("pkey", "-in", item["key"], "-pubout")


def count_issued(ca_directory):
    """Return the number of certificates in the records of the CA in this directory."""
    return len(list(ca_directory.glob("ca-records/*/issued/*.pem")))


def test_acme_gets_one_order_for_each_change(project, tmp_path):
    """Pebble has no renewal information, so another server adds it to pebble's directory, and makes the keys due."""
    www, mail = declare(project, "www"), declare(project, "mail", reuse_key=True)
    with (
        start_pebble(tmp_path / "pebble", reuses_authorizations=True) as pebble,
        start_scripted_server(tmp_path / "front") as front,
        requests.Session() as session,
    ):
        session.trust_env = False
        directory = session.get(pebble.settings["directory"], verify=pebble.settings["ca_cert"], timeout=60).json()
        front.answers["/dir"] = [(200, {**directory, "renewalInfo": f"{front.url}/ari"}, {})]
        trusted = tmp_path / "trusted.pem"
        trusted.write_text(Path(front.ca_cert).read_text() + Path(pebble.settings["ca_cert"]).read_text())
        own = {"directory": f"{front.url}/dir", "ca_cert": str(trusted), "dns_tasks": pebble.dns.write_tasks(tmp_path)}
        project.variables.update(keyops_keys=[www, mail], keyops_issuer={"acme": {**pebble.settings, **own}})

        def apply_and_verify():
            """Return the number of orders so far, and the IDs of the two keys."""
            apply(project)
            for item in (www, mail):
                assert_certified(item, pebble.root)
            return pebble.count_orders(), key_id(www["key"]), key_id(mail["key"])

        orders, first_www, first_mail = apply_and_verify()
        assert orders == 2
        assert_idle(project)
        assert pebble.count_orders() == 2

        www.update(names=["www.example.com", "shop.example.com"], algorithm="ec-p384")
        mail["names"].append("imap.example.com")
        orders, edited_www, edited_mail = apply_and_verify()
        assert (orders, edited_mail) == (4, first_mail)
        assert edited_www != first_www
        assert isinstance(read_certified_key(www).curve, ec.SECP384R1)

        window = {"start": "2020-01-01T00:00:00Z", "end": "2020-01-03T00:00:00Z"}
        for item in (www, mail):
            path = f"/ari/{identify_for_renewal(Path(item['certificate']))}"
            front.answers[path] = [(200, {"suggestedWindow": window}, {})]
        orders, renewed_www, renewed_mail = apply_and_verify()
        assert (orders, renewed_mail) == (6, first_mail)
        assert renewed_www != edited_www


class Token:
    """The SoftHSM token ``ops``, which the first run creates, as pkcs11-tool sees it."""

    def __init__(self, project):
        self.store = tokens.softhsm(project.directory / "hsm")
        project.environment.update(self.store.environment)
        project.variables["keyops_tokens"] = [{"uri": self.store.uri("ops"), "pin": PIN, "so_pin": "officer-pin-1"}]

    def place(self, label):
        """Return the options of an item for the key with this label."""
        return {"key": self.store.uri("ops", object=label), "pin": PIN, "certificate_on_token": True}

    def assert_holds(self, label, item):
        """Assert that the key and the certificate with this label are those of the item's certificate file."""
        certificate = item["certificate"]
        assert self._read("cert", label) == host_side.openssl("x509", "-in", certificate, "-outform", "DER")
        listing = self._run_tool("--list-objects", "--type", "pubkey")
        (public_key,) = [entry for entry in listing.split("Public Key Object") if re.search(f" {label}\n", entry)]
        assert f"{read_certified_key(item).public_numbers().x:x}" in public_key

    def _read(self, kind, label):
        copy = self.store.folder / "object.der"
        self._run_tool("--read-object", "--type", kind, "--label", label, "--output-file", str(copy))
        return copy.read_bytes()

    def _run_tool(self, *arguments):
        login = ("--module", self.store.library, "--token-label", "ops", "--login", "--pin", PIN)
        process = self.store.run(["pkcs11-tool", *login, *arguments])
        assert process.returncode == 0, process.stderr
        return process.stdout


@pytest.mark.needs("faketime", "opensc")
def test_a_token_has_the_key_and_the_certificate_of_each_change(project, tmp_path):
    token = Token(project)
    ca = authorities.authority(tmp_path / "ca", days=900)
    agents = token_scene.create_wrapping_agents(tmp_path / "agents", ("anna", "ben"))
    www = declare(project, "www", **token.place("www"), request={"path": f"{project.keys}/www.csr"})
    data = {
        **token.place("data"),
        "usage": "key_agreement",
        "algorithm": "ec-p256",
        "certificate": f"{project.keys}/data.pem",
        "request": {"path": f"{project.keys}/data.csr", "subject": "CN=data"},
    }
    project.variables.update(
        keyops_keys=[www, data],
        keyops_issuer=build_issuer({"key": str(ca.key), "certificate": str(ca.certificate)}, days=21),
        keyops_recovery_groups=[{"name": "office", "threshold": 2, "agents": [agent.option() for agent in agents]}],
    )

    def apply_and_verify(*arguments):
        """Return the number of certificates so far, and the two public keys."""
        apply(project, *arguments)
        token.assert_holds("www", www)
        token.assert_holds("data", data)
        return count_issued(ca.folder), read_certified_key(www), read_certified_key(data)

    issued, first_www, first_data = apply_and_verify()
    assert issued == 2
    assert verifies(www, {"certificate": ca.certificate})
    assert_idle(project)

    www.update(names=["www.example.com", "shop.example.com"], algorithm="ec-p384")
    issued, edited_www, edited_data = apply_and_verify()
    assert (issued, edited_data) == (3, first_data)
    assert isinstance(first_www.curve, ec.SECP256R1)
    assert isinstance(edited_www.curve, ec.SECP384R1)
    assert sorted(list_names(Path(www["certificate"]))) == sorted(www["names"])

    assert apply_and_verify("-e", f"keyops_renew_before={format_now()}") == (5, edited_www, first_data)

    project.days_later = 16  # the agents' certificates are still valid
    issued, renewed_www, renewed_data = apply_and_verify()
    assert issued == 7
    assert renewed_www != edited_www
    assert renewed_data != first_data


def test_a_disk_has_one_disk_key_after_each_change(project, tmp_path):
    """A disk key does not expire, so ``keyops_rotate_before`` makes it due."""
    image = tmp_path / "data.img"
    luks_images.create(image)
    agents = [story.make_agent(tmp_path, name, "EC:P-256").option() for name in ("anna", "ben", "carl")]
    group = {"name": "office", "threshold": 2, "agents": agents[:2]}
    project.variables["keyops_recovery_groups"] = [group]
    project.variables["keyops_disks"] = [{"device": str(image), "passphrase": luks_images.PASSPHRASE}]

    def read_salt():
        """Return the salt of the only keyslot besides the owner's."""
        assert luks_images.opens(image, luks_images.PASSPHRASE)
        (slot,) = [slot for number, slot in luks_images.read_metadata(image)["keyslots"].items() if number != "0"]
        return slot["kdf"]["salt"]

    def count_archived():
        with contextlib.closing(sqlite3.connect(tmp_path / "vault/vault.db")) as vault:
            paths = [path for (path,) in vault.execute("SELECT path FROM object WHERE path LIKE 'records/%'")]
        return len({path.split("/")[1] for path in paths})

    apply(project)
    first = read_salt()
    assert_idle(project)
    assert (read_salt(), count_archived()) == (first, 1)

    group["agents"] = agents
    project.run("agents")  # records the group, and fails because its letters have no replies
    assert "while the change to it is pending" in project.run("apply").require_success()
    assert (read_salt(), count_archived()) == (first, 1)

    due = ("-e", f"keyops_rotate_before={format_now()}")
    apply(project, *due)
    assert read_salt() != first
    assert_idle(project, *due)
    assert count_archived() == 2


@pytest.mark.needs("faketime")
def test_a_root_and_an_intermediate_on_other_hosts_issue_each_certificate_once(project, tmp_path):
    def declare_ca(name, issuer):
        paths = {"key": f"{tmp_path}/{name}/ca.key", "certificate": f"{tmp_path}/{name}/ca.pem"}
        return {**paths, "purpose": "ca", "algorithm": "ec-p256", "names": [f"Example {name}"], "issuer": issuer}

    def count_both():
        return count_issued(tmp_path / "root"), count_issued(tmp_path / "issuing")

    root = declare_ca("root", {"self_signed": {"days": 7000}})
    issuing = declare_ca("issuing", build_issuer(root, "ca1", days=900))
    www = declare(project, "www", issuer=build_issuer(issuing, "ca2", days=90))
    # Each host precedes that of its CA.
    project.hosts = {"web1": {"keyops_keys": [www]}, "ca2": {"keyops_keys": [issuing]}, "ca1": {"keyops_keys": [root]}}
    trusted = Path(root["certificate"])

    apply(project)
    assert_certified(www, trusted)
    assert count_both() == (1, 1)
    assert_idle(project)

    www.update(names=["www.example.com", "shop.example.com"], algorithm="ec-p384")
    apply(project)
    assert_certified(www, trusted)
    assert isinstance(read_certified_key(www).curve, ec.SECP384R1)
    assert count_both() == (1, 2)

    # The server's certificate has expired, and the intermediate's is due.
    project.days_later = 880
    apply(project)
    assert_certified(www, trusted, days_later=880 + 80)
    assert count_both() == (2, 3)
    assert_idle(project)


def test_old_passphrase_encrypts_the_same_key_again(project):
    www = declare(project, "www", issuer="self_signed", passphrase="the first passphrase")
    project.variables["keyops_keys"] = [www]
    apply(project)
    certificate = Path(www["certificate"]).read_bytes()

    www.update(passphrase="the second passphrase", old_passphrase="the first passphrase")
    apply(project)

    public_key = host_side.openssl("pkey", "-in", www["key"], "-passin", "pass:the second passphrase", "-pubout")
    assert public_key == host_side.openssl("x509", "-in", www["certificate"], "-noout", "-pubkey")
    assert Path(www["certificate"]).read_bytes() == certificate
    assert_idle(project)
