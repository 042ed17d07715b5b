# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""OpenSSL 3.6, pkilint and OpenBao accept the CSRs, certificates and CRLs of ML-DSA and ML-KEM keys."""

from __future__ import annotations

import contextlib
import importlib
import shutil
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import other_openssl
from issuers.pki_server import start_pki_server
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import tls_probe

SERVER = {"subject": "CN=www.example.com", "extended_key_usage": ["serverAuth"]}
MAIL = {"subject": "CN=Anna,emailAddress=anna@example.com", "extended_key_usage": ["emailProtection"]}


class Site:
    """A host with an ML-DSA root CA, its intermediate CA, a server's ML-DSA key and an archived ML-KEM key."""

    def __init__(self, directory: Path) -> None:
        self.scene = story.create_scene(directory, agents=2)
        for agent in self.scene.agents:
            agent.make_post_quantum_key()
        self.host = self.scene.machine("web1")
        self.directory = self.host.folder

        self.provision("root", "ml-dsa-87", "certificate_signing", False, subject="CN=Root", certificate_authority=True)
        self.openssl("x509 -req -in root.csr -key root.key -copy_extensions copy -days 900 -out root.pem")
        root = {"authority": self.describe_ca("root")}
        self.provision("sub", "ml-dsa-44", "certificate_signing", root, subject="CN=Sub", certificate_authority=True)
        intermediate = {"authority": {**self.describe_ca("sub"), "days": 30}}
        self.provision("www", "ml-dsa-65", "authentication", intermediate, **SERVER)
        self.provision("mail", "ml-kem-1024", "key_transport", intermediate, **MAIL)

    def describe_ca(self, name: str) -> dict:
        base = self.directory / name
        return {"key": f"{base}.key", "certificate": f"{base}.pem", "records": str(base)}

    def provision(self, name: str, algorithm: str, usage: str, issuer: object, **request: object) -> None:
        base = self.directory / name
        request["path"] = f"{base}.csr"
        item = {"key": f"{base}.key", "algorithm": algorithm, "usage": usage, "issuer": issuer, "request": request}
        options = {"keys": [item], "key_owner": "web1", "recovery_groups": self.scene.groups()}
        assert self.host.run("provision", **options)["changed"]
        assert not self.host.run("provision", **options)["changed"]

    def openssl(self, arguments: str, succeeds: bool = True) -> str:
        command = [other_openssl.find("3.6"), *arguments.split()]
        done = subprocess.run(
            command, cwd=self.directory, input="", capture_output=True, text=True, timeout=60, check=False
        )
        assert (done.returncode == 0) is succeeds, done.stderr
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def serve(self) -> Iterator[str]:
        """Run a TLS server with the ML-DSA key, and yield its address."""
        arguments = "s_server -accept 127.0.0.1:0 -www -key www.key -cert www.pem -cert_chain sub.pem"
        command = [other_openssl.find("3.6"), *arguments.split()]
        with subprocess.Popen(command, cwd=self.directory, stdout=subprocess.PIPE, text=True) as server:
            try:
                addresses = (line.split()[1] for line in server.stdout if line.startswith("ACCEPT"))
                address = next(addresses, None)
                assert address, "the server ended before it listened"
                yield address
            finally:
                server.terminate()


@pytest.fixture(name="site", scope="module")
def _site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    return Site(tmp_path_factory.mktemp("post-quantum"))


def test_openssl_verifies_the_chain_and_sees_a_revocation(site: Site) -> None:
    (root_crl,) = site.directory.glob("root/*/crl.pem")
    (crl,) = site.directory.glob("sub/*/crl.pem")
    verify = f"verify -x509_strict -CAfile root.pem -crl_check_all -CRLfile {root_crl} -CRLfile {crl}"
    verify_server = f"{verify} -purpose sslserver -untrusted www.pem www.pem"
    verify_mail = f"{verify} -purpose smimeencrypt -untrusted mail.pem mail.pem"
    site.openssl(verify_server)
    site.openssl(verify_mail)

    ca = site.describe_ca("sub")
    host_side.run_flow("revoked_certificates", certificates=[(site.directory / "mail.pem").read_text()], **ca)
    assert "certificate revoked" in site.openssl(verify_mail, succeeds=False)
    site.openssl(verify_server)

    # The records are lost, and the published CRL is imported.
    shutil.copy(crl.with_suffix(".der"), site.directory / "published.crl")
    shutil.rmtree(ca["records"])
    host_side.run_flow("revoked_certificates", certificates=[], **ca)
    assert "certificate revoked" in site.openssl(verify_mail, succeeds=False)


def test_a_tls_server_runs_on_the_ml_dsa_key(site: Site) -> None:
    checks = "-CAfile root.pem -verify_return_error -verify_hostname www.example.com"
    with site.serve() as address:
        output = site.openssl(f"s_client -brief -connect {address} {checks}")
    assert "Signature type: mldsa65" in output
    assert "Verification: OK" in output


def test_verify_port_sees_the_certificate_or_names_the_remedy(site: Site) -> None:
    leaf = ssl.PEM_cert_to_DER_cert(site.openssl("x509 -in www.pem"))
    with site.serve() as address:
        host, port = address.split(":")
        problem = tls_probe.find_problem(host, int(port), None, leaf, 10)
    if ssl.OPENSSL_VERSION_INFO >= (3, 5):
        assert problem is None
    else:
        assert "use verify.command" in problem


@pytest.mark.parametrize("name", ["sub", "www", "mail"])
def test_pkilint_accepts_the_certificate(site: Site, name: str, tmp_path: Path) -> None:
    path = tmp_path / "leaf.pem"
    path.write_text(site.openssl(f"x509 -in {name}.pem"))
    linter = importlib.import_module("pkilint.bin.lint_pkix_cert")  # it takes long to load
    assert linter.main(["lint", "-s", "WARNING", str(path)]) == 0


def test_openssl_verifies_a_csr_with_a_challenge_password(site: Site) -> None:
    site.provision("scep", "ml-dsa-65", "authentication", False, challenge_password="one-time", **SERVER)
    assert "verify OK" in site.openssl("req -verify -noout -in scep.csr")


@pytest.mark.full
def test_an_outside_ca_certifies_an_ml_dsa_key(site: Site, tmp_path: Path) -> None:
    """The CA is OpenBao's PKI engine. The name omits that, because it would select the test for other servers, too."""
    with start_pki_server(tmp_path / "pki") as server:
        root = server.write("pki/root/generate/internal", common_name="CA", ttl="8760h", key_type="mldsa", key_bits=65)
        server.write("pki/config/issuers", default=root["issuer_id"])
        site.provision("shop", "ml-dsa-65", "authentication", {"pki": server.settings}, **SERVER)
    (site.directory / "engine.pem").write_text(root["certificate"])
    site.openssl("verify -CAfile engine.pem -purpose sslserver shop.pem")
