# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer self_signed, its roots, and self-signed placeholders, with the real action plugins in this process."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from cryptography import x509
from guarded.bench import Bench
from plays import host_side, problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


@pytest.fixture(name="bench")
def _bench(tmp_path):
    return Bench(tmp_path)


def declare(bench, name="www", **options):
    request = {"path": str(bench.host.folder / f"{name}.csr"), "subject": f"CN={name}.example.com"}
    if options.get("usage") == "certificate_signing":
        request["certificate_authority"] = True
    elif "usage" not in options:
        request["extended_key_usage"] = ["serverAuth"]
    return {
        "key": str(bench.host.folder / f"{name}.key"),
        "usage": "authentication",
        "algorithm": "ec-p256",
        "certificate": str(bench.host.folder / f"{name}.pem"),
        "request": request,
        **options,
    }


def provision(bench, *items, issuer="self_signed", **options):
    return bench.run("provision", {"keys": list(items), "issuer": issuer, "key_owner": "owner", **options})


def rotate(bench, *items, issuer="self_signed", **options):
    return bench.succeed("rotate", keys=list(items), issuer=issuer, **options)


def read(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())


def count_days(certificate):
    return (certificate.not_valid_after_utc - certificate.not_valid_before_utc).days + 1


def verify(item, root):
    host_side.openssl("verify", "-x509_strict", "-check_ss_sig", "-CAfile", root["certificate"], item["certificate"])


def create_with_openssl(item, subject, *options):
    files = ("-keyout", item["key"], "-out", item["certificate"])
    new_key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
    host_side.openssl("req", "-x509", *new_key, *files, "-subj", subject, "-days", "365", *options)
    return read(item)


@pytest.mark.parametrize(
    "algorithm",
    ["ec-p256", *(pytest.param(name, marks=pytest.mark.full) for name in ("ec-p384", "ed25519", "rsa-2048"))],
)
def test_a_key_signs_its_own_certificate_once(bench, algorithm):
    item = declare(bench, algorithm=algorithm)
    assert provision(bench, item)["changed"]

    verify(item, item)
    assert count_days(read(item)) == 365
    assert not read(item).extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    again = provision(bench, item)
    assert not again["changed"] and not again.get("warnings")


@pytest.mark.parametrize("store", ["file", pytest.param("token", marks=pytest.mark.full)])
def test_a_rotation_gives_the_successor_its_own_certificate(bench, store):
    item = declare(bench, **({**bench.use_token(), "usage": "signature"} if store == "token" else {}))
    key_id = provision(bench, item, issuer={"self_signed": {"days": 90}})["generated"]["results"][0]["key_id"]
    first = read(item)
    assert count_days(first) == 90

    rotate(bench, item, key_ids=[key_id])
    assert read(item).public_key() != first.public_key()
    verify(item, item)


@pytest.mark.parametrize(("usage", "algorithm"), [("key_agreement", "ec-p256"), ("key_agreement", "x25519")])
def test_no_encryption_key_is_generated_for_a_self_signed_certificate(bench, usage, algorithm):
    item = declare(bench, usage=usage, algorithm=algorithm, issuer="self_signed", archive=False)
    result = provision(bench, item, issuer={})
    assert result["error_class"] == "IssuerRefused"
    assert "self_signed" in result["msg"] and "authority" in result["msg"]
    assert not Path(item["key"]).exists()


def test_a_renewed_root_keeps_its_subject_identifier_and_constraints(bench, monkeypatch):
    root = declare(bench, "root", usage="certificate_signing", reuse_key=True)
    extensions = ("subjectKeyIdentifier=0102", "authorityKeyIdentifier=none", "basicConstraints=CA:TRUE,pathlen:1")
    first = create_with_openssl(root, "/CN=root.example.com", *(f"-addext={text}" for text in extensions))
    bench.create_vault()
    monkeypatch.setattr(times, "now", lambda: first.not_valid_after_utc)

    rotate(bench, root)
    renewed = read(root)
    assert count_days(renewed) == 3653
    assert renewed.public_key() == first.public_key()
    assert renewed.subject.public_bytes() == first.subject.public_bytes()
    assert renewed.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value.digest == b"\1\2"
    assert renewed.extensions.get_extension_for_class(x509.BasicConstraints).value.path_length == 1


@pytest.mark.parametrize(("identifier", "is_kept"), [("keyid:always,issuer:always", True), ("keyid:always", False)])
def test_a_root_keeps_its_serial_number_only_if_it_names_it(bench, monkeypatch, identifier, is_kept):
    root = declare(bench, "root", usage="certificate_signing", reuse_key=True)
    extensions = ("-addext=subjectKeyIdentifier=hash", f"-addext=authorityKeyIdentifier={identifier}")
    first = create_with_openssl(root, "/CN=root.example.com", *extensions)
    bench.create_vault()

    for _renewal in range(2):
        end = read(root).not_valid_after_utc
        monkeypatch.setattr(times, "now", lambda end=end: end)
        result = rotate(bench, root)
        assert read(root).not_valid_after_utc > end
        assert (read(root).serial_number == first.serial_number) == is_kept
        assert ("NSS" in str(result.get("warnings"))) == is_kept


@pytest.mark.filterwarnings("ignore:Parsed a (negative )?serial number")
def test_a_root_that_names_the_serial_number_0_is_renewed_with_a_warning(bench, monkeypatch):
    root = declare(bench, "root", usage="certificate_signing", reuse_key=True)
    extensions = ("-addext=subjectKeyIdentifier=hash", "-addext=authorityKeyIdentifier=keyid:always,issuer:always")
    first = create_with_openssl(root, "/CN=root.example.com", "-set_serial", "0", *extensions)
    bench.create_vault()
    monkeypatch.setattr(times, "now", lambda: first.not_valid_after_utc)
    assert "do not verify under it" in str(rotate(bench, root)["warnings"])
    assert read(root).serial_number > 0


def test_the_key_of_a_root_is_replaced_only_if_it_is_named(bench):
    root = declare(bench, "root", usage="certificate_signing", reuse_key=True)
    provision(bench, root)
    first = read(root)

    result = rotate(bench, {**root, "algorithm": "ec-p384"})
    assert read(root) == first
    key_id = re.search(r"keyops_rotate_key_ids=(\w+)", " ".join(result["warnings"]))[1]

    rotate(bench, root, key_ids=[key_id])
    assert read(root).public_key() != first.public_key()


def test_a_root_serves_the_issuer_authority_and_keeps_its_issuer_and_name(bench):
    root = declare(bench, "root", usage="certificate_signing")
    provision(bench, root)
    first = read(root)
    leaf = declare(bench)
    provision(bench, leaf, issuer={"authority": {"key": root["key"], "certificate": root["certificate"]}})
    verify(leaf, root)

    options = {"keys": [root], "issuer": bench.issuer, "key_owner": "owner"}
    (problem,) = bench.judge("provision", options).problems
    assert "It is a root, so it is kept" in problem.text
    assert "It is a root, so it is kept" in " ".join(bench.succeed("rotate", **options)["warnings"])

    root["request"]["subject"] = "CN=mistyped"
    assert "Set request.subject to CN=root.example.com" in provision(bench, root)["msg"]
    assert read(root) == first


def declare_short(bench, purpose, **options):
    files = {"key": str(bench.host.folder / "www.key"), "certificate": str(bench.host.folder / "www.pem")}
    return {**files, "purpose": purpose, "names": ["www.example.com"], "algorithm": "ec-p256", **options}


@pytest.mark.parametrize("store", ["file", pytest.param("token", marks=pytest.mark.full)])
def test_the_certificate_shows_that_the_key_of_a_root_is_lost(bench, store):
    root = declare_short(bench, "ca", **({**bench.use_token(), "usage": None} if store == "token" else {}))
    provision(bench, root, vault=None)
    first = read(root)
    if store == "token":
        bench.token.remove("www", "ops")
    else:
        Path(root["key"]).unlink()

    result = provision(bench, root, vault=None)
    assert result["error_class"] == "KeyLost" and f"If that {store} is gone" in result["msg"]
    assert result["generated"]["results"][0]["key_id"] is None
    assert read(root) == first

    assert not provision(bench, {**root, "lost": "replace"}, vault=None).get("failed")
    assert read(root).public_key() != first.public_key()


def test_the_vault_shows_that_a_root_is_lost_with_its_certificate(bench):
    root = declare_short(bench, "ca")
    provision(bench, root)
    Path(root["key"]).unlink()
    Path(root["certificate"]).unlink()

    for _run in range(2):
        assert provision(bench, root)["error_class"] == "KeyLost"
    assert "lost: replace" in bench.run("rotate", {"keys": [root], "issuer": "self_signed"})["msg"]
    assert not Path(root["key"]).exists()


@pytest.mark.parametrize("action", ["provision", "rotate"])
def test_a_placeholder_is_a_problem_and_only_replaced_with_a_purpose(bench, action):
    bench.create_vault()
    item = declare(bench)
    placeholder = create_with_openssl(item, "/CN=www.example.com")
    key = Path(item["key"]).read_bytes()
    options = {"keys": [item], "issuer": bench.issuer, "key_owner": "owner"}

    def run(declared):
        return bench.succeed(action, **{**options, "keys": [declared]})

    def add_purpose(_problem):
        run(declare_short(bench, "tls_server", issuer="self_signed"))
        assert read(item) == placeholder
        options["keys"] = [declare_short(bench, "tls_server", verify=False)]

    problem_ends.check(
        "foreign-certificate-kept",
        lambda added: bench.judge(action, options, added),
        "given the key a purpose",
        add_purpose,
    )
    verify(item, bench.issuer["authority"])
    if action == "provision":
        assert Path(item["key"]).read_bytes() == key
    assert not run(declare_short(bench, "tls_server", verify=False))["changed"]


def test_a_placeholder_is_reported_before_the_ca_exists(bench):
    item = declare(bench)
    provision(bench, item)
    root = declare(bench, "root")

    result = provision(bench, item, issuer={"authority": {"key": root["key"], "certificate": root["certificate"]}})
    assert not result.get("failed")
    assert "is self-signed, and stays in service" in " ".join(result["warnings"])


@pytest.mark.parametrize("action", ["provision", "rotate"])
def test_a_root_is_no_placeholder(bench, action):
    bench.create_vault()
    root = declare_short(bench, "ca")
    first = create_with_openssl(root, "/CN=www.example.com")
    result = bench.succeed(action, keys=[root], issuer=bench.issuer, key_owner="owner")
    assert "self-signed" not in " ".join(result.get("warnings", ()))
    assert read(root) == first
