# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the CA issues for the CSRs of this collection, and its CRL, pass pkilint's RFC 5280 checks."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from issuers.authorities import authority, verify_with_openssl
from issuers.new_fleet import NewFleet, build_issuer
from plays import host_side, story

REQUESTS = [
    ("authentication", "ec-p256", {"subject": "CN=WWW.EXAMPLE.COM", "extended_key_usage": ["serverAuth"]}),
    ("authentication", "ed25519", {"subject": "CN=192.0.2.1", "extended_key_usage": ["serverAuth"]}),
    ("authentication", "ec-p384", {"subject_alt_name": ["DNS:example.com"], "tls_feature": ["status_request"]}),
    ("key_transport", "rsa-2048", {"subject": "CN=Anna,emailAddress=anna@example.com"}),
    ("key_agreement", "ec-p256", {"subject": "CN=Ben,C=DE", "extended_key_usage": ["emailProtection"]}),
    ("certificate_signing", "ec-p256", {"subject": "CN=Sub CA", "certificate_authority": True}),
    ("signature", "ec-p256", {"subject": "CN=TSA", "extended_key_usage": ["timeStamping"]}),
]
URLS = {name: f"http://pki.example.com/{name}" for name in ("crl_url", "ca_issuers_url", "ocsp_url")}
PURPOSES = [
    ("tls_server", "ec-p256", ["www.example.com", "192.0.2.7"]),
    ("tls_server", "rsa-2048", ["example.com"]),  # no wildcard: RFC 5280 does not define them
    ("tls_client", "ec-p256", ["client.example.com"]),
    (["tls_server", "tls_client"], "ed25519", ["node.example.com"]),
    ("smime_encryption", "rsa-2048", ["anna@example.com"]),
    ("smime_encryption", "ec-p256", ["ben@example.com"]),
    ("smime_signing", "ec-p256", ["anna@example.com"]),
    ("code_signing", "ec-p256", ["Example Releases"]),
]


@pytest.fixture(name="lint")
def _lint(capsys: pytest.CaptureFixture) -> Callable[..., None]:
    def lint(command: str, *arguments: object) -> None:
        findings = importlib.import_module(f"pkilint.bin.{command}").main(
            ["lint", "-s", "WARNING", *map(str, arguments)]
        )
        assert findings == 0, (arguments, capsys.readouterr().out)

    return lint


@pytest.mark.full
def test_the_certificate_of_every_purpose(tmp_path: Path, lint: Callable[..., None]) -> None:
    fleet = NewFleet(tmp_path, "a")
    root = fleet.declare("a", "root", "ca", "self_signed")
    issuing = fleet.declare("a", "issuing", "ca", build_issuer(root, days=900))
    signed = [(root, root), (root, issuing)]
    for number, (purpose, algorithm, names) in enumerate(PURPOSES):
        options = {"algorithm": algorithm, "names": names}
        signed.append((issuing, fleet.declare("a", f"issued{number}", purpose, build_issuer(issuing), **options)))
        if purpose != "smime_encryption":  # such a key does not sign
            own = fleet.declare("a", f"own{number}", purpose, "self_signed", **options)
            signed.append((own, own))
    scene = story.create_scene(tmp_path, agents=3)
    outcome = fleet.provision(
        keyops_vault={"path": str(scene.vault_path), "create": True}, keyops_recovery_groups=scene.groups()
    )
    assert outcome.succeeded, outcome.message

    for signer, subject in signed:
        lint("lint_pkix_cert", extract_certificate(subject))
        if signer["purpose"] == "ca":
            lint("lint_pkix_signer_signee_cert_chain", extract_certificate(signer), extract_certificate(subject))


def extract_certificate(item: dict) -> Path:
    """Write an item's certificate without its chain to a file, and return that."""
    path = Path(item["certificate"])
    der = x509.load_pem_x509_certificate(path.read_bytes()).public_bytes(serialization.Encoding.DER)
    path.with_suffix(".der").write_bytes(der)
    return path.with_suffix(".der")


def test_certificates_and_crls(tmp_path: Path, lint: Callable[..., None]) -> None:
    host, ca = story.create_scene(tmp_path, agents=2).machine("web1"), authority(tmp_path / "ca")
    keys = [{"key": str(host.folder / f"{number}.key"), "usage": row[0]} for number, row in enumerate(REQUESTS)]
    host.run("private_key", keys=[{**key, "algorithm": row[1]} for key, row in zip(keys, REQUESTS)])
    items = [
        {**key, **row[2], "path": f"{key['key']}.csr", "require_receipt": False} for key, row in zip(keys, REQUESTS)
    ]
    requests = [row["request"] for row in host.run("csr", keys=items)["results"]]
    options = {"key": str(ca.key), "certificate": str(ca.certificate)}
    issued = [
        row["issued"] for row in host_side.run_flow("signed_certificates", requests=requests, **options, **URLS).results
    ]
    for number, certificate in enumerate(issued):
        path = tmp_path / f"{number}.pem"
        path.write_text(certificate)
        lint("lint_pkix_cert", path)
        lint("lint_pkix_signer_signee_cert_chain", ca.certificate, path)
    assert "OK" in verify_with_openssl(ca.certificate, issued[-1], "-purpose", "timestampsign")
    for certificates, reason in (
        ([], "keyCompromise"),
        (issued[:1], "keyCompromise"),
        (issued, "cessationOfOperation"),
    ):
        crl = host_side.run_flow("revoked_certificates", certificates=certificates, reason=reason, **options).extra[
            "crl"
        ]
        lint("lint_crl", "-t", "CRL", "-p", "PKIX", crl)
