# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The search, the audit and adopt on the ML-DSA and ML-KEM files that OpenSSL writes."""

import hashlib
import json
import subprocess

import pytest
from auditing import discovering
from auditing.cbom_reader import Cbom
from harness import other_openssl
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AlgorithmUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import post_quantum
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.audit_cbom import build_cbom

pytestmark = pytest.mark.needs("openssl-3.6")


PASSPHRASE = "made for this test"
CONTAINERS = ("pem", "der", "encrypted", "pkcs12")


def openssl(*arguments):
    return subprocess.run([other_openssl.find("3.6"), *arguments], check=True, capture_output=True).stdout


@pytest.fixture
def write_key(tmp_path):
    """Return a function that writes etc/a.key, and a certificate from an ML-DSA-87 CA, and returns the key ID."""

    def write(algorithm, form, container):
        ca, plain, public, extensions = (tmp_path / name for name in ("ca", "plain", "public", "extensions"))
        key = tmp_path / "etc/a.key"
        certificate = key.with_suffix(".pem")
        key.parent.mkdir()
        openssl("genpkey", "-algorithm", "ml-dsa-87", "-out", ca)
        openssl("genpkey", "-algorithm", algorithm, "-out", plain, "-outpubkey", public)
        extensions.write_text("keyUsage=" + ("keyEncipherment" if "kem" in algorithm else "digitalSignature"))
        content = ["-set_subject", "/CN=a", "-set_issuer", "/CN=CA", "-force_pubkey", public, "-extfile", extensions]
        openssl("x509", "-new", "-key", ca, *content, "-out", certificate)

        commands = {
            "pem": ["pkey", "-in", plain],
            "der": ["pkey", "-in", plain, "-outform", "DER"],
            "encrypted": ["pkey", "-in", plain, "-aes256"],
            "pkcs12": ["pkcs12", "-export", "-inkey", plain, "-in", certificate],
        }
        output = ["-provparam", f"{algorithm[:6]}.output_formats={form}", "-passout", f"pass:{PASSPHRASE}"]
        openssl(*commands[container], *output, "-out", key)
        return hashlib.sha256(openssl("pkey", "-in", plain, "-pubout", "-outform", "DER")).hexdigest()

    return write


def search(tmp_path, **options):
    return discovering.look(tmp_path / "etc", passphrases=[PASSPHRASE], propose=True, contents=True, **options)


@pytest.mark.full(except_first=4)
@pytest.mark.parametrize("container", CONTAINERS)
@pytest.mark.parametrize("form", ["seed-priv", "seed-only"])
@pytest.mark.parametrize(("algorithm", "usage"), [("ml-dsa-87", "signature"), ("ml-kem-1024", "key_transport")])
def test_readable_forms(tmp_path, write_key, audit, algorithm, usage, form, container):
    key_id = write_key(algorithm, form, container)
    found = search(tmp_path)
    assert found["certificates"][0]["content"], "the largest certificates are within the limits"
    outcome = audit({"web1": found}, use_vault=False, policy="cnsa-2.0", weak_keys="auto")["audit"]
    assert outcome["findings"] == []
    [key] = outcome["keys"]
    assert (key["key_id"], key["algorithm"], key["usage"]) == (key_id, algorithm, usage)

    [proposal] = found["proposals"]
    assert (proposal["item"]["algorithm"], proposal["item"]["usage"]) == (algorithm, usage)
    assert ("request" in proposal["item"]) == (usage == "signature")
    assert bool(proposal["obstacles"]) == key["encrypted"]


@pytest.mark.parametrize("container", CONTAINERS)
@pytest.mark.parametrize(
    ("algorithm", "form", "cause"),
    [
        ("ml-dsa-44", "priv-only", "without a seed"),
        ("ml-kem-768", "priv-only", "without a seed"),
        ("ml-kem-512", "seed-priv", "not supported"),
        ("ml-kem-768", "seed-priv", "cryptography 50"),
    ],
)
def test_unsupported_keys_are_named(tmp_path, write_key, audit, monkeypatch, algorithm, form, cause, container):
    write_key(algorithm, form, container)
    if cause == "cryptography 50":
        monkeypatch.setattr(post_quantum, "_is_implemented", lambda _algorithm: False)

    for declared in ([], [{"key": f"{tmp_path}/etc/a.key", "passphrase": PASSPHRASE}]):
        found = search(tmp_path, keys=declared)
        outcome = audit({"web1": found}, weak_keys="auto")["audit"]
        [finding] = outcome["findings"]
        assert finding["id"] == "KL024" and cause in finding["detail"] and "repair" not in finding["remedy"]
        assert algorithm in finding["detail"], "the name is not capitalized at the start of a sentence"
        assert outcome["keys"][0]["algorithm"] == algorithm
        [obstacle] = found["proposals"][0]["obstacles"]
        assert cause in obstacle and "repair" not in obstacle


def test_a_certificate_outside_the_searched_paths_has_the_same_component(tmp_path, write_key, audit):
    write_key("ml-kem-768", "seed-only", "pem")
    (tmp_path / "empty").mkdir()
    declared = discovering.look(tmp_path / "empty", keys=[{"key": f"{tmp_path}/etc/a.key"}])
    outcome = audit({"web1": search(tmp_path), "web2": declared})["audit"]
    cbom = Cbom(json.dumps(build_cbom(outcome)))
    certificate = cbom.find("a.pem")
    assert certificate == cbom.find(f"web2:{tmp_path}/etc/a.pem")
    assert certificate["issuerName"] == "CN=CA"
    assert cbom.by_reference[certificate["signatureAlgorithmRef"]]["name"] == "ML-DSA-87"


def test_the_audit_does_not_ask_for_an_archive_of_an_agents_keys(tmp_path, audit):
    scene = story.create_scene(tmp_path)
    agent = scene.agents[0]
    agent.make_post_quantum_key()
    outcome = audit({"web1": discovering.look(agent.folder)}, recovery_groups=scene.groups())["audit"]
    assert "ml-kem-768" in [key["algorithm"] for key in outcome["keys"]]
    assert [finding for finding in outcome["findings"] if finding["host"]] == []


def test_an_old_controller_does_not_call_a_trust_anchor_unreadable(tmp_path, write_key, audit, monkeypatch):
    write_key("ml-dsa-44", "seed-only", "pem")
    anchors = [(tmp_path / "etc/a.pem").read_text()]
    assert audit({}, trust_anchors=anchors)["audit"]["findings"] == []
    monkeypatch.setattr(post_quantum, "_is_implemented", lambda _algorithm: False)
    with pytest.raises(AlgorithmUnavailable, match="trust_anchors: ml-dsa-44 keys need cryptography 50"):
        audit({}, trust_anchors=anchors)
