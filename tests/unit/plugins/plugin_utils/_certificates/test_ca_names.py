# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA's subject can contain its key ID, and common names suit the name constraints of all verifiers."""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest
from faults import outside
from guarded.bench import Bench
from hsm.token_site import TokenSite
from issuers.authorities import authority, create_csr, verify_with_openssl
from issuers.new_fleet import build_issuer
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import recorded_names
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

CONSTRAINTS = "critical,permitted;DNS:example.com,permitted;IP:10.0.0.0/255.0.0.0,permitted;IP:fd00::/ff00::"


@pytest.fixture(name="bench")
def _bench(tmp_path):
    bench = Bench(tmp_path)
    bench.create_vault()
    return bench


@pytest.fixture(name="limited")
def _limited(tmp_path):
    """An intermediate with name constraints, as an item."""
    root = authority(tmp_path / "root")
    ca = authority(tmp_path / "limited", root, nameConstraints=CONSTRAINTS)
    return {"key": str(ca.key), "certificate": str(ca.certificate), "root": root.certificate}


def declare(bench, purpose, issuer="self_signed", **options):
    paths = {"key": f"{bench.host.folder}/own.key", "certificate": f"{bench.host.folder}/own.pem"}
    return {**paths, "purpose": purpose, "algorithm": "ec-p256", "issuer": issuer, **options}


def provision(bench, item):
    return bench.run("provision", {"keys": [item], "key_owner": "owner"})


def read_subject(item):
    text = host_side.openssl("x509", "-noout", "-subject", "-nameopt", "RFC2253", "-in", item["certificate"])
    return text.decode().strip().removeprefix("subject=")


def read_short_id(item):
    public_key = host_side.openssl("x509", "-noout", "-pubkey", "-in", item["certificate"])
    return hashlib.sha256(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=public_key)).hexdigest()[:16]


@pytest.mark.parametrize(
    ("options", "subject"),
    [
        ({"names": ["Example {key_id}"]}, "CN=Example {}"),
        ({"request": {"subject": "CN=Example,OU={key_id}"}}, "CN=Example,OU={}"),
        ({"request": {"subject": {"serialNumber": ["{key_id}"], "CN": "Example"}}}, "CN=Example,serialNumber={}"),
    ],
)
def test_a_ca_is_named_after_its_key(bench, options, subject):
    item = declare(bench, "ca", **options)
    assert not provision(bench, item).get("warnings")
    assert read_subject(item) == subject.format(read_short_id(item))
    assert not provision(bench, item)["changed"]


@pytest.mark.parametrize("on_token", [False, True])
def test_a_successor_is_named_after_its_own_key(tmp_path, limited, on_token):
    (tmp_path / "site").mkdir()
    bench = TokenSite(tmp_path / "site")
    item = declare(bench, "ca", build_issuer(limited), names=["Example {key_id}"])
    if on_token:
        item.update(key=bench.token.key("ca")["key"], pin=bench.token.pin, destroy_unarchived=True)
    result = provision(bench, item)
    assert not result.get("failed"), result["msg"]
    first_id = read_short_id(item)
    assert read_subject(item) == f"CN=Example {first_id}"

    bench.succeed("rotate", keys=[item], key_ids=[first_id])
    assert read_short_id(item) != first_id
    assert read_subject(item) == f"CN=Example {read_short_id(item)}"
    assert not bench.succeed("rotate", keys=[item])["changed"]
    assert not provision(bench, item)["changed"]


def test_a_stolen_key_with_names_from_facts_does_not_pass_on_its_id(bench):
    item = declare(bench, "ca", names=["Example {key_id}"])
    provision(bench, item)
    key_id = outside.key_id(Path(item["key"]))
    with open_vault({"backend": "sqlite", "path": str(bench.vault_path)}) as vault:
        assert recorded_names.read(vault, "mail1", item["key"], key_id, None)["subject"] == "CN=Example {key_id}"


def test_the_placeholder_stays_in_the_name_of_another_key(bench):
    item = declare(bench, "code_signing", names=["Example {key_id}"])
    provision(bench, item)
    assert read_subject(item) == "CN=Example {key_id}"


@pytest.mark.parametrize("options", [{"names": ["a" * 49 + "{key_id}"]}, {"subject": {"CN": "a" * 49 + "{key_id}"}}])
def test_a_name_without_room_for_the_key_id_is_refused_before_a_key_exists(bench, options):
    item = declare(bench, "ca", **options)
    result = provision(bench, item)
    assert result["error_class"] == "OptionError" and "{key_id} becomes 16 digits" in result["msg"]
    assert not Path(item["key"]).exists()


@pytest.mark.parametrize(
    ("options", "subject"),
    [
        ({"names": ["10.0.0.7"]}, ""),
        ({"subject": "CN=10.0.0.7,O=Example"}, "O=Example"),
        ({"names": ["10.0.0.7", "db.example.com"]}, "CN=10.0.0.7"),
    ],
)
def test_a_permitted_address_is_not_mistaken_for_a_host_name(bench, limited, options, subject):
    item = declare(bench, "tls_server", build_issuer(limited, days=1), **options)
    result = provision(bench, item)
    assert "subject" not in str(result.get("warnings"))
    assert read_subject(item) == subject
    chain = Path(item["certificate"]).read_text()
    assert "OK" in verify_with_openssl(limited["root"], chain, "-purpose", "sslserver", "-verify_ip", "10.0.0.7")
    names = host_side.openssl("x509", "-noout", "-ext", "subjectAltName", "-in", item["certificate"])
    assert (b"critical" in names) == (subject == "")
    assert not provision(bench, item)["changed"]


def test_an_address_outside_the_constraints_is_refused(bench, limited):
    item = declare(bench, "tls_server", build_issuer(limited), names=["192.0.2.7"])
    assert "name constraints do not permit 192.0.2.7." in provision(bench, item)["msg"]


@pytest.mark.parametrize(
    ("purpose", "names", "verifier"),
    [
        ("tls_client", ["dora"], "Java"),
        ("tls_client", ["dora", "dora@example.com"], "Java"),
        ("tls_server", ["fd00::7"], "GnuTLS"),
        ("tls_client", ["dora", "dora.example.com"], None),
        ("tls_client", ["Dora Smith"], None),
        ("tls_client", ["dora@example.com"], None),
    ],
)
def test_a_common_name_that_a_verifier_rejects_causes_one_warning(bench, limited, purpose, names, verifier):
    item = declare(bench, purpose, build_issuer(limited, days=1), names=names)
    result = provision(bench, item)
    assert not result.get("failed"), result["msg"]
    found = [text.partition(",")[0] for text in result.get("warnings", []) if "name constraints" in text]
    assert found == ([f"mail1: {item['key']}: its certificate is rejected by {verifier}"] if verifier else [])
    assert "name constraints" not in str(provision(bench, item).get("warnings"))


def test_the_csr_of_another_device_causes_the_same_warning(bench, limited, tmp_path):
    options = {**build_issuer(limited)["authority"], "requests": [create_csr(tmp_path, "dora")]}
    warnings = bench.succeed("signed_certificates", **options, purpose="tls_client")["warnings"]
    assert "requests[0]: its certificate is rejected by Java" in str(warnings)
