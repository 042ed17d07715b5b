# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key that cannot sign is certified only after a challenge, and only by an issuer that supports it."""

from dataclasses import replace
from pathlib import Path

import pytest
from issuers.authorities import authority
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FormatError,
    IssuerRefused,
    OptionError,
    PossessionNotProven,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import csr_profiles, external_csr

USAGES = {"ml-kem-768": "key_transport", "x25519": "key_agreement", "ml-dsa-44": "signature", "ec-p256": "signature"}
ACME = {"acme": {"directory": "https://127.0.0.1:1/", "account_key": "/missing.key"}}


@pytest.fixture(name="host")
def _host(tmp_path):
    return story.create_scene(tmp_path, agents=0).machine("mail1")


@pytest.fixture(name="ca")
def _ca(tmp_path):
    files = authority(tmp_path / "ca")
    return {"key": str(files.key), "certificate": str(files.certificate)}


def create_csr(host, name, algorithm, issuer, **options):
    """Generate a key with a CSR, and return its item for key_certificate."""
    base = host.folder / name
    item = {"key": f"{base}.key", "path": f"{base}.csr", "subject": "CN=Anna"}
    host.run("private_key", keys=[{"key": item["key"], "algorithm": algorithm, "usage": USAGES[algorithm]}])
    for is_new in (True, False):
        assert host.run("csr", keys=[{**item, "require_receipt": False, **options}])["changed"] is is_new
    return {**item, "certificate": f"{base}.pem", "issuer": issuer}


@pytest.mark.parametrize("algorithm", ["ml-kem-768", "x25519"])
def test_a_csr_alone_proves_nothing(host, ca, algorithm):
    csr = Path(create_csr(host, "mail", algorithm, None)["path"]).read_text()
    with pytest.raises(IssuerRefused, match="no proof of possession"):
        host.run("signed_certificates", requests=[csr], **ca)


def test_the_ca_allows_only_key_encipherment_for_ml_kem(host, ca):
    csr = csr_profiles.load(Path(create_csr(host, "mail", "ml-kem-768", None)["path"]).read_bytes())
    content = replace(csr_profiles.extract_content(csr), key_usage=("keyEncipherment", "dataEncipherment"))
    wider = external_csr.write_unsigned(content, csr_profiles.read_public_key(csr)).decode()
    with pytest.raises(IssuerRefused, match="only for keyEncipherment"):
        host.run("signed_certificates", requests=[wider], possession_verified=True, **ca)


@pytest.mark.parametrize("algorithm", ["ml-kem-768", "x25519"])
def test_the_csr_of_another_key_is_refused_and_blocks_no_other(host, ca, algorithm):
    own = create_csr(host, "own", algorithm, {"authority": ca})
    other = create_csr(host, "other", algorithm, {"authority": ca})
    with pytest.raises(PossessionNotProven):
        host.run("key_certificate", keys=[{**other, "key": own["key"]}, own])
    assert not Path(other["certificate"]).exists()
    assert Path(own["certificate"]).exists()

    host.calls.clear()
    assert not host.run("key_certificate", keys=[own])["changed"]
    assert "prove" not in host.calls


def test_only_the_right_answer_lets_a_csr_wait_for_a_ca_on_another_host(host, ca):
    item = create_csr(host, "mail", "ml-kem-768", {"authority": {**ca, "host": "ca1"}})
    assert host.run("key_certificate", keys=[item])["waiting"]
    with pytest.raises(OptionError, match="must answer a challenge"):
        host.run("key_certificate", keys=[{**item, "key": None}])

    answers = [{"answer": "0" * 64, "problem": "", "remedies": [], "is_skipped": True}]  # such a key is never excused
    host.on_reply = lambda step, rows, relay: (answers if step == "prove" else rows, relay)
    with pytest.raises(PossessionNotProven) as raised:
        host.run("key_certificate", keys=[item])
    assert "waiting" not in raised.value.result

    answers.clear()
    with pytest.raises(FormatError):
        host.run("key_certificate", keys=[item])


@pytest.mark.parametrize(("algorithm", "signer_algorithm"), [("ml-kem-768", "ml-dsa-44"), ("x25519", "ec-p256")])
def test_a_statement_of_possession(host, ca, tmp_path, algorithm, signer_algorithm):
    signer = create_csr(host, "signer", signer_algorithm, {"authority": ca})
    host.run("key_certificate", keys=[signer])
    tasks = tmp_path / "tasks.yml"
    tasks.write_text("- ansible.builtin.debug:\n")
    possession = {"key": signer["key"], "certificate": signer["certificate"]}
    item = create_csr(host, "mail", algorithm, {"tasks": str(tasks)}, possession=possession)
    assert host.run("key_certificate", keys=[item])["waiting"]
    assert host.run("key_certificate", keys=[{**item, "issuer": {"authority": ca}}])["changed"]


@pytest.mark.parametrize("check_mode", [True, False])
@pytest.mark.parametrize(
    ("algorithm", "issuer"),
    [
        ("ml-kem-768", {"pki": {"role": "mail"}}),
        ("x25519", {"tasks": "/ca.yml"}),
        ("x25519", ACME),
        ("ml-dsa-44", ACME),
    ],
)
def test_other_issuers_refuse_before_the_key_is_generated(host, algorithm, issuer, check_mode):
    key = host.folder / "mail.key"
    request = {"path": f"{key}.csr", "subject": "CN=Anna"}
    item = {"key": str(key), "algorithm": algorithm, "usage": USAGES[algorithm], "archive": False, "request": request}
    with pytest.raises(IssuerRefused, match=f"cannot certify {algorithm} keys"):
        host.run("provision", keys=[item], issuer=issuer, check_mode=check_mode, key_owner="anna")
    assert not key.exists()
