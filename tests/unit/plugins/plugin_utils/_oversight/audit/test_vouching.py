# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Self-signed certificates of archived keys in the audit: vouched ones, unlisted ones, and those of root CAs."""

from __future__ import annotations

import base64
import datetime
import hashlib
import subprocess

import pytest
from auditing import discovering
from auditing import gathered_facts as made
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import pkcs12

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    freeze_standing,
    signing_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import archive

PEM = serialization.Encoding.PEM
PASSPHRASE = "five unrelated words go here"


@pytest.fixture
def key(vault):
    """An archived key."""
    archived = made.new_key()
    archive(vault, archived)
    return archived


def encode_key(key):
    return key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def encode(*certificates):
    return b"".join(certificate.public_bytes(PEM) for certificate in certificates)


def fingerprint(certificate):
    return hashlib.sha256(made.der(certificate)).hexdigest()


def scan(directory, files, keys=()):
    """Write the files, and return the result of the audit's search for them."""
    directory.mkdir(exist_ok=True)
    for name, content in files.items():
        (directory / name).write_bytes(content)
        (directory / name).chmod(0o600)
    result = discovering.look(directory, keys=keys, contents=True, passphrases=[PASSPHRASE])
    return {**result, "not_looked_at": []}


def list_kinds(result, *severities):
    return sorted(row["id"] for row in result["audit"]["findings"] if row["severity"] in severities)


def list_failures(result):
    return list_kinds(result, "high", "critical")


def is_frozen(vault, key):
    return bool(freeze_standing.find_frozen(vault, [made.key_id_of(key)]))


def issue_like_shibboleth(key):
    return made.certificate(key, usage=None)


def issue_like_hiera_eyaml(key):
    builder = x509.CertificateBuilder().subject_name(x509.Name([])).issuer_name(x509.Name([])).serial_number(1)
    builder = builder.not_valid_before(made.NOW).not_valid_after(made.NOW + datetime.timedelta(days=18000))
    builder = builder.public_key(key.public_key()).add_extension(x509.BasicConstraints(True, None), critical=True)
    return builder.sign(key, hashes.SHA256())


@pytest.mark.parametrize("issue", [issue_like_shibboleth, issue_like_hiera_eyaml])
@pytest.mark.parametrize("layout", ["next to the key", "in a keystore", "on another host", "key is lost"])
def test_a_vouched_certificate_is_only_listed(audit, vault, key, tmp_path, issue, layout):
    certificate = issue(key)
    own_files = {"enc.key": encode_key(key), "enc.crt": encode(certificate)}
    if layout == "in a keystore":
        encryption = serialization.BestAvailableEncryption(PASSPHRASE.encode())
        own_files = {"enc.p12": pkcs12.serialize_key_and_certificates(b"enc", key, certificate, None, encryption)}
    elif layout == "on another host":
        del own_files["enc.crt"]
    elif layout == "key is lost":
        del own_files["enc.key"]
    other_files = {"peer.crt": encode(certificate)} if layout == "on another host" else {}
    hosts = {"web1": scan(tmp_path / "web1", own_files), "web2": scan(tmp_path / "web2", other_files)}

    assert "KL011" in list_failures(audit(hosts, respond=False))
    result = audit(hosts, vouched_certificates=[fingerprint(certificate)], policy="default")
    assert list_failures(result) == []
    assert list_kinds(result, "low").count("KL065") == 1
    assert result["audit"]["responses"] == []
    assert not is_frozen(vault, key)


@pytest.mark.parametrize(("issue", "freezes"), [(issue_like_shibboleth, True), (issue_like_hiera_eyaml, False)])
def test_an_unlisted_certificate_without_key_usage_raises_an_alarm(audit, vault, key, tmp_path, issue, freezes):
    listed, unlisted = made.certificate(key, "listed", None), issue(key)
    host = scan(tmp_path, {"enc.key": encode_key(key), "listed.crt": encode(listed), "other.crt": encode(unlisted)})
    result = audit({"web1": host}, vouched_certificates=[fingerprint(listed), "encipherOnly"])
    assert list_failures(result) == ["KL011"]
    assert is_frozen(vault, key) is freezes


@pytest.mark.parametrize(
    "options",
    [
        {"usage": ("digitalSignature",)},
        {"usage": ()},
        {"usage": None, "purposes": ("1.3.6.1.5.5.7.3.4",)},
        {"usage": None, "issuer": ("somebody", made.new_key())},
    ],
    ids=["signing bit", "empty key usage", "extended key usage", "issued by a CA"],
)
def test_a_listed_certificate_that_cannot_be_vouched_for_raises_an_alarm(audit, key, tmp_path, options):
    certificate = made.certificate(key, **options)
    host = scan(tmp_path, {"enc.crt": encode(certificate)})
    result = audit({"web1": host}, vouched_certificates=[fingerprint(certificate)])
    assert list_failures(result) == ["KL011"]
    assert "KL065" not in list_kinds(result, "low")


@pytest.mark.parametrize("objection", ["own PEM file", "has issued"])
def test_a_contradicted_entry_raises_an_alarm_and_freezes_nothing(audit, vault, key, tmp_path, objection):
    certificate = issue_like_shibboleth(key)
    own_files = {"enc.pem": encode_key(key) + encode(certificate)}
    other_files = {}
    if objection == "has issued":
        own_files = {"enc.key": encode_key(key), "enc.crt": encode(certificate)}
        other_files = {"www.crt": encode(made.certificate(made.new_key(), "www", issuer=("somebody", key)))}
    hosts = {"web1": scan(tmp_path / "web1", own_files), "web2": scan(tmp_path / "web2", other_files)}
    result = audit(hosts, vouched_certificates=[fingerprint(certificate)])
    (response,) = result["audit"]["responses"]
    assert response["alarm"] and objection in response["evidence"][0]
    assert not is_frozen(vault, key)


@pytest.mark.parametrize(
    ("has_mark", "has_receipt", "failures"), [(True, True, []), (True, False, ["KL011"]), (False, True, ["KL011"])]
)
def test_a_recovered_key_may_share_a_file_with_its_certificate(audit, vault, tmp_path, has_mark, has_receipt, failures):
    key = made.new_key()
    receipt = archive(vault, key)
    certificate = issue_like_shibboleth(key)
    host = scan(tmp_path, {"enc.pem": encode_key(key) + encode(certificate)})
    host["results"][0]["usage"] = "key_agreement" if has_mark else None
    host["results"][0]["evidence"]["receipt"] = receipt if has_receipt else None
    assert list_failures(audit({"web1": host}, vouched_certificates=[fingerprint(certificate)])) == failures


def test_a_certificate_that_only_names_the_key_as_its_issuer_contradicts_nothing(audit, key, tmp_path):
    certificate = issue_like_shibboleth(key)
    unrelated = made.certificate(made.new_key(), "www", issuer=("somebody", made.new_key()))
    host = scan(tmp_path, {"enc.crt": encode(certificate), "www.crt": encode(unrelated)})
    assert list_failures(audit({"web1": host}, vouched_certificates=[fingerprint(certificate)])) == []


def test_a_wrong_description_of_a_vouched_certificate_freezes_nothing(audit, vault, key):
    certificate = issue_like_shibboleth(key)
    host = made.Host()
    host.certificate("/enc.crt", key, ("digitalSignature",), made=certificate)
    assert list_failures(audit({"web1": host}, vouched_certificates=[fingerprint(certificate)])) == []
    assert not is_frozen(vault, key)


def test_a_vouched_certificate_with_another_valid_signature_freezes_nothing(audit, vault, key, tmp_path):
    builder = x509.CertificateBuilder(x509.Name([]), x509.Name([]), key.public_key(), 1, made.NOW, made.NOW)
    listed, copy = builder.sign(key, hashes.SHA256()), builder.sign(key, hashes.SHA256())
    assert fingerprint(listed) != fingerprint(copy)
    host = scan(tmp_path, {"enc.crt": encode(listed), "copy.crt": encode(copy)})
    assert list_failures(audit({"web1": host}, vouched_certificates=[fingerprint(listed)])) == []
    assert not is_frozen(vault, key)


def test_an_expired_vouched_certificate_does_not_fail_the_audit(audit, key, tmp_path):
    certificate = made.certificate(key, usage=None, days=1)
    host = scan(tmp_path, {"enc.key": encode_key(key), "enc.crt": encode(certificate)})
    declared = {"web1": [{"key": str(tmp_path / "enc.key"), "usage": "key_agreement"}]}
    assert "KL041" in list_failures(audit({"web1": host}, declared=declared, respond=False))
    result = audit({"web1": host}, declared=declared, vouched_certificates=[fingerprint(certificate)])
    assert list_failures(result) == []
    assert list_kinds(result, "low") == ["KL041", "KL065"]


def test_encipher_only_raises_no_alarm_and_the_word_vouches_for_it(audit, vault, tmp_path):
    key = rsa.generate_private_key(65537, 2048)
    archive(vault, key, usage="key_transport", algorithm="rsa-2048")
    (tmp_path / "tls.key").write_bytes(encode_key(key))
    command = ["openssl", "req", "-x509", "-key", tmp_path / "tls.key", "-subj", "/"]
    issued = subprocess.run([*command, "-addext", "keyUsage=critical,encipherOnly"], check=True, capture_output=True)
    hosts = {"web1": scan(tmp_path, {"tls.key": encode_key(key), "tls.crt": issued.stdout})}

    unlisted = audit(hosts)
    assert (list_failures(unlisted), unlisted["audit"]["responses"]) == (["KL008"], [])
    vouched = audit(hosts, vouched_certificates=["encipherOnly"])
    assert (list_failures(vouched), list_kinds(vouched, "low")) == ([], ["KL065"])


def test_an_invalid_entry_is_refused(audit):
    with pytest.raises(OptionError, match="keyops_vouched_certificates"):
        audit({}, vouched_certificates=["abc"])


@pytest.mark.parametrize("has_key", [True, False])
def test_a_root_with_a_signing_bit_freezes_its_key(audit, vault, key, tmp_path, has_key):
    root = made.certificate(key, usage=("keyCertSign",), ca=True)
    files = {"root.crt": encode(root), "root.key": encode_key(key) if has_key else b""}
    audit({"web1": scan(tmp_path, files)}, vouched_certificates=[fingerprint(root)])
    freeze = freeze_standing.find_frozen(vault, [made.key_id_of(key)])[made.key_id_of(key)].first
    assert freeze.evidence[0].endswith(base64.b64encode(made.der(root)).decode())


def test_a_root_in_a_trust_store_is_sent_only_if_its_key_is_on_the_host(tmp_path):
    keys = [made.new_key() for _number in range(20)]
    roots = [made.certificate(key, usage=("keyCertSign",), ca=True) for key in keys]
    rows = scan(tmp_path, {"bundle.crt": encode(*roots), "own.key": encode_key(keys[0])})["certificates"]
    assert [row["key_id"] for row in rows if "_root_content" in row] == [made.key_id_of(keys[0])]


@pytest.mark.parametrize(
    ("usage", "is_in_record", "counts"), [(None, True, False), (None, False, True), (("digitalSignature",), True, True)]
)
def test_a_vouched_certificate_in_the_record_is_not_taken_for_a_reply_of_a_ca(vault, usage, is_in_record, counts):
    key = made.new_key()
    content = made.der(made.certificate(key, usage=usage, days=36500))
    archive(vault, key, certificates=(content,) if is_in_record else ())
    key_notes.add_certificates(vault, [key_notes.KnownCertificate(made.key_id_of(key), "web1", content)])
    assert bool(signing_certificates.find(vault, "web1", [made.key_id_of(key)])) is counts
