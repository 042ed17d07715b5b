# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Real programs generate keys, and decrypt data with the recovered files, which nothing converts.

The items come from the table in docs/how-to/archive-a-key.md. For Bacula, Sealed Secrets and Java's
``getEncoded()``, OpenSSL creates files like those of the program.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import subprocess
import sys
from pathlib import Path

import pytest
from harness import prerequisites
from manual.program_items import read_item_below
from plays import host_side, story
from rotation.scheduling import WITH_ENV, ScheduleController, read_objects

pytestmark = pytest.mark.full

HOST = "app1"
SECRET = "the quarterly figures"

#: A Java application. It encrypts or decrypts its standard input with the entry ``enc`` of a keystore.
JAVA_APPLICATION = """
import java.io.File;
import java.security.KeyStore;
import javax.crypto.Cipher;

public class Application {
    public static void main(String[] arguments) throws Exception {
        char[] password = System.getenv("KEYSTORE_PASSWORD").toCharArray();
        KeyStore store = KeyStore.getInstance(new File(arguments[1]), password);
        Cipher cipher = Cipher.getInstance("RSA/ECB/OAEPWithSHA-256AndMGF1Padding");
        if (arguments[0].equals("encrypt")) {
            cipher.init(Cipher.ENCRYPT_MODE, store.getCertificate("enc"));
        } else {
            cipher.init(Cipher.DECRYPT_MODE, store.getKey("enc", password));
        }
        System.out.write(cipher.doFinal(System.in.readAllBytes()));
        System.out.flush();
    }
}
"""
#: XML Encryption as in a SAML assertion: an AES key for the data, which is encrypted with RSA-OAEP.
XML_TEMPLATE = """<?xml version="1.0"?>
<EncryptedData xmlns="http://www.w3.org/2001/04/xmlenc#">
  <EncryptionMethod Algorithm="http://www.w3.org/2001/04/xmlenc#aes256-cbc"/>
  <KeyInfo xmlns="http://www.w3.org/2000/09/xmldsig#">
    <EncryptedKey xmlns="http://www.w3.org/2001/04/xmlenc#">
      <EncryptionMethod Algorithm="http://www.w3.org/2001/04/xmlenc#rsa-oaep-mgf1p"/>
      <CipherData><CipherValue/></CipherData>
    </EncryptedKey>
  </KeyInfo>
  <CipherData><CipherValue/></CipherData>
</EncryptedData>
"""


def run(*command: object, stdin: bytes = b"") -> bytes:
    """Run a program, assert that it succeeds, and return its standard output."""
    done = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def read_fingerprint(certificate: bytes) -> str:
    """Return the SHA-256 fingerprint of a PEM certificate, as OpenSSL prints it."""
    line = host_side.openssl("x509", "-noout", "-fingerprint", "-sha256", stdin=certificate).decode()
    return line.strip().partition("=")[2]


class Site:
    """A controller with the job ``archive``, and one host whose files are below ``root``."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.scene = story.create_scene(directory)
        self.root = self.scene.machine(HOST).folder
        self.inventory = directory / "inventory.json"
        (directory / "controller").mkdir()
        self.controller = ScheduleController(directory / "controller", self.scene)

    def read_item(self, program: str) -> dict:
        """Return the manual's item for a program, and create the item's directory."""
        item = read_item_below(self.root, program)
        key = Path(item["key"])
        key_directory = key if "match" in item else key.parent
        key_directory.mkdir(parents=True)
        return item

    def declare(self, items: list[dict], vouched: list[bytes], **variables: object) -> None:
        """Write the inventory, with the fingerprints of the PEM certificates in ``vouched``."""
        fleet = {
            "keyops_vault": {"path": str(self.scene.vault_path), "create": True},
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_vouched_certificates": [read_fingerprint(certificate) for certificate in vouched],
            **variables,
        }
        host = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_state_dir": str(self.directory / "state"),
            "keyops_audit_paths": [str(self.root)],
            "keyops_audit_crypttab": "",
            "keyops_keys": items,
        }
        self.inventory.write_text(json.dumps({"all": {"hosts": {HOST: host}, "vars": fleet}}))

    def play(self, name: str, fails: bool = False, **variables: object) -> str:
        """Run one of the collection's playbooks, assert its outcome, and return its output."""
        command = ["ansible-playbook", "-i", self.inventory, f"keyops.lifecycle.{name}", "-e", json.dumps(variables)]
        done = subprocess.run(
            [WITH_ENV, *command],
            cwd=self.directory,
            env={**os.environ, "ANSIBLE_NOCOLOR": "1"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=600,
            check=False,
        )
        assert (done.returncode != 0) == fails, done.stdout[-6000:]
        return done.stdout

    def list_archived(self) -> list[str]:
        """Return the file names of the keys in the vault."""
        records = read_objects(self.scene.vault_path, "records")
        return sorted({Path(json.loads(record)["place"]).name for record in records})

    def archive_delete_and_recover(self, key: Path, *other_files: Path) -> None:
        """Let the job archive a key, delete its files, recover it with two agents, and assert that the audit passes."""
        self.controller.apply([self.controller.job("archive", self.inventory, directory=str(self.directory))])
        assert self.controller.run("archive") == 0, self.controller.log("archive")

        for path in (key, *other_files):
            path.unlink()

        output = self.play("request", keyops_host=HOST, keyops_request_places=str(key), keyops_reason="a lost file")
        request_id = re.findall(r"Request ID: +([0-9a-f]{64})", output)[0]
        for agent in self.scene.agents[:2]:
            agent.approve(self.scene.vault_path, request_id, HOST)
        self.play("recover", keyops_host=HOST)

        assert "Archived keys: 1 recoverable, 0 not recoverable." in self.play("audit")


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


@pytest.fixture(scope="module")
def shib_keygen(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Unpack Shibboleth's key generator. Installing its package would start the service shibd."""
    prerequisites.require("debian-mirror")
    directory = tmp_path_factory.mktemp("shibboleth")
    download = ["apt-get", "download", "-qq", "-o", "Acquire::Retries=3", "shibboleth-sp-utils"]
    subprocess.run(download, cwd=directory, check=True)
    (package,) = directory.glob("*.deb")
    run("dpkg-deb", "--extract", package, directory)
    return directory / "usr/sbin/shib-keygen"


def generate_shibboleth_keys(shib_keygen: Path, directory: Path) -> None:
    """Generate the two keys of a service provider, with their certificates."""
    owner = ["-u", os.getuid(), "-g", os.getgid()]
    for name in ("sp-encrypt", "sp-signing"):
        run(shib_keygen, "-b", "-h", "sp.example.com", "-n", name, "-o", directory, *owner)


def generate_bacula_key(key: Path, certificate: Path) -> None:
    """Generate a key and its certificate with the commands in Bacula's manual."""
    host_side.openssl("genrsa", "-out", key, 2048)
    host_side.openssl("req", "-new", "-key", key, "-x509", "-subj", f"/CN={key.stem}", "-out", certificate)


@pytest.mark.needs("age")
def test_age_decrypts_with_its_recovered_identity(site: Site) -> None:
    item = site.read_item("age-keygen")
    identity = Path(item["key"], "backup-2026-01.txt")
    run("age-keygen", "-o", identity)
    recipient = run("age-keygen", "-y", identity).decode().strip()
    encrypted = run("age", "--recipient", recipient, stdin=SECRET.encode())

    site.declare([item], vouched=[])
    site.archive_delete_and_recover(identity)

    assert run("age", "--decrypt", "--identity", identity, stdin=encrypted).decode() == SECRET


@pytest.mark.needs("hiera-eyaml")
def test_eyaml_decrypts_with_its_recovered_key_and_certificate(site: Site) -> None:
    item = site.read_item("hiera-eyaml")
    key = Path(item["key"])
    certificate = Path(item["certificate"])
    files = ["--pkcs7-private-key", key, "--pkcs7-public-key", certificate]
    run("eyaml", "createkeys", *files)
    encrypted = run("eyaml", "encrypt", "--stdin", "--output", "string", *files, stdin=SECRET.encode())
    original_certificate = certificate.read_bytes()

    site.declare([item], vouched=[original_certificate])
    site.archive_delete_and_recover(key, certificate)

    assert run("eyaml", "decrypt", "--stdin", *files, stdin=encrypted).decode().strip() == SECRET
    assert certificate.read_bytes() == original_certificate


@pytest.mark.needs("openjdk-17-jre-headless")
@pytest.mark.parametrize("states_usage", [False, True], ids=["vouched", "with-key-usage"])
def test_java_decrypts_with_its_recovered_keystore(site: Site, monkeypatch, states_usage: bool) -> None:
    item = site.read_item("keytool")
    keystore = Path(item["key"], "enc-2026.p12")
    password = secrets.token_hex(12)
    monkeypatch.setenv("KEYSTORE_PASSWORD", password)
    entry = ["-keystore", keystore, "-storepass:env", "KEYSTORE_PASSWORD", "-alias", "enc"]
    extension = ["-ext", "KeyUsage=keyEncipherment"] if states_usage else []
    run("keytool", "-genkeypair", "-keyalg", "RSA", "-dname", "CN=Invoices", *entry, *extension)
    certificate = run("keytool", "-exportcert", "-rfc", *entry)
    application = site.directory / "Application.java"
    application.write_text(JAVA_APPLICATION)
    encrypted = run("java", application, "encrypt", keystore, stdin=SECRET.encode())

    site.declare([item], vouched=[] if states_usage else [certificate], keystore_password=password)
    site.archive_delete_and_recover(keystore)

    assert run("java", application, "decrypt", keystore, stdin=encrypted).decode() == SECRET
    assert run("keytool", "-exportcert", "-rfc", *entry) == certificate


@pytest.mark.needs("xmlsec1")
def test_xmlsec_decrypts_with_the_recovered_key_of_shibboleth(site: Site, shib_keygen: Path) -> None:
    item = site.read_item("Shibboleth SP")
    key = Path(item["key"])
    certificate = Path(item["certificate"])
    generate_shibboleth_keys(shib_keygen, key.parent)
    template = site.directory / "template.xml"
    template.write_text(XML_TEMPLATE)
    plaintext = site.directory / "assertion.txt"
    plaintext.write_text(SECRET)
    recipient = ["--pubkey-cert-pem", certificate, "--session-key", "aes-256"]
    encrypted = run("xmlsec1", "--encrypt", *recipient, "--binary-data", plaintext, template)
    original_certificate = certificate.read_bytes()

    site.declare([item], vouched=[original_certificate])
    site.archive_delete_and_recover(key, certificate)

    decrypted = run("xmlsec1", "--decrypt", "--privkey-pem", f"{key},{certificate}", "-", stdin=encrypted)
    assert decrypted.decode() == SECRET
    assert certificate.read_bytes() == original_certificate


def test_a_key_like_that_of_java_returns_as_der(site: Site) -> None:
    item = site.read_item("Java's `getEncoded()`")
    key = Path(item["key"], "enc-2026.der")
    host_side.openssl(
        "pkcs8", "-topk8", "-nocrypt", "-outform", "DER", "-out", key, stdin=host_side.openssl("genrsa", 2048)
    )
    encrypted = host_side.openssl("pkeyutl", "-encrypt", "-inkey", key, stdin=SECRET.encode())

    site.declare([item], vouched=[])
    site.archive_delete_and_recover(key)

    host_side.openssl("pkcs8", "-nocrypt", "-inform", "DER", "-in", key)
    assert host_side.openssl("pkeyutl", "-decrypt", "-inkey", key, stdin=encrypted).decode() == SECRET


def test_a_key_like_that_of_sealed_secrets_is_recovered(site: Site) -> None:
    item = site.read_item("Sealed Secrets")
    key = Path(item["key"], "key-x7k2p/tls.key")
    key.parent.mkdir()
    host_side.openssl("genrsa", "-traditional", "-out", key, 2048)
    extensions = ["-addext", "keyUsage=critical,encipherOnly", "-addext", "basicConstraints=critical,CA:TRUE"]
    host_side.openssl("req", "-x509", "-key", key, "-subj", "/", *extensions, "-out", key.with_suffix(".crt"))
    encrypted = host_side.openssl("pkeyutl", "-encrypt", "-inkey", key, stdin=SECRET.encode())

    site.declare([item], vouched=[], keyops_vouched_certificates=["encipherOnly"])
    site.archive_delete_and_recover(key)

    assert host_side.openssl("pkeyutl", "-decrypt", "-inkey", key, stdin=encrypted).decode() == SECRET


def test_a_pattern_for_both_keys_of_shibboleth_does_not_archive_the_signing_key(site: Site, shib_keygen: Path) -> None:
    item = site.read_item("Shibboleth SP")
    certificate = Path(item.pop("certificate"))
    directory = certificate.parent
    generate_shibboleth_keys(shib_keygen, directory)
    pattern = {**item, "key": str(directory), "match": "sp-*-key.pem"}

    site.declare([pattern], vouched=[certificate.read_bytes()])
    output = site.play("archive", fails=True)

    assert site.list_archived() == ["sp-encrypt-key.pem"]
    assert "sp-signing-key.pem" in output
    assert "NoKeyUsageRefused" in output


@pytest.mark.parametrize("layout", ["listed", "matched", "second-certificate-file"])
def test_the_key_of_a_bacula_client_is_refused_although_its_certificate_is_listed(site: Site, layout: str) -> None:
    master = site.read_item("Bacula or Bareos master")
    master_certificate = Path(master["certificate"])
    generate_bacula_key(Path(master["key"]), master_certificate)
    parts = [site.directory / "fd-example.key", site.directory / "fd-example.cert"]
    generate_bacula_key(*parts)
    key_pair = master_certificate.with_name("fd-example.pem")
    key_pair.touch(0o600)
    key_pair.write_bytes(b"".join(part.read_bytes() for part in parts))
    client = {"key": str(key_pair), "usage": "key_transport", "accept_declared_usage": True}
    if layout == "matched":
        client.update(key=str(key_pair.parent), match="fd-*.pem", format="combined")
    if layout == "second-certificate-file":
        client["certificate"] = str(parts[1].rename(key_pair.with_suffix(".cert")))

    vouched = [master_certificate.read_bytes(), key_pair.read_bytes()]
    site.declare([master, client], vouched, keyops_on_refusal="skip")
    output = site.play("archive")

    assert site.list_archived() == ["master.key"]
    assert "fd-example.pem" in output
    assert "NoKeyUsageRefused" in output
