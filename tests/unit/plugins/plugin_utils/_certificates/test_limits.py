# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The limits of CAs and of clients, and CSRs from other devices, with the real action plugins and openssl."""

from __future__ import annotations

from pathlib import Path

import pytest
from guarded.bench import Bench
from issuers.authorities import authority, create_csr, verify_with_openssl
from issuers.new_fleet import build_issuer, verifies
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import ca_limits
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import declared_keys


@pytest.fixture(name="bench")
def _bench(tmp_path):
    return Bench(tmp_path)


def declare(bench, name, purpose, issuer="self_signed", **options):
    paths = {"key": f"{bench.host.folder}/{name}.key", "certificate": f"{bench.host.folder}/{name}.pem"}
    return {**paths, "purpose": purpose, "names": [name], "issuer": issuer, **options}


def provision(bench, item):
    return bench.run("provision", {"keys": [item], "key_owner": "owner"})


def show(item):
    return host_side.openssl("x509", "-noout", "-text", "-in", item["certificate"]).decode()


def test_only_a_first_certificate_needs_limits_for_each_type_of_name(bench):
    names = {"permitted": ["example.com", "@example.com"]}
    root = declare(bench, "root", "ca", name_constraints=names)
    assert "mentions: uri, ip (incomplete-name-constraints)" in provision(bench, root)["msg"]
    assert not Path(root["certificate"]).exists()

    names.update(permitted=["example.com", "@example.com", "URI:example.com"], excluded=["0.0.0.0/0", "::/0"])
    assert not provision(bench, root).get("failed")

    del names["excluded"]
    assert not provision(bench, root).get("failed") and "Excluded" not in show(root)
    key = Path(root["key"]).read_bytes()
    bench.succeed("rotate", keys=[root], key_ids=[provision(bench, root)["generated"]["results"][0]["key_id"]])
    assert Path(root["key"]).read_bytes() != key and "Excluded" not in show(root)


def test_limits_are_enforced_and_a_change_renews_the_ca_once(bench):
    root = declare(bench, "root", "ca", path_length=1)
    names = {"permitted": ["Example.com", "10.0.0.0/8", "@example.com", "URI:example.com"], "excluded": ["::/0"]}
    ca = declare(bench, "issuing", "ca", build_issuer(root), path_length=0, name_constraints=names)
    leaf = declare(bench, "www.example.com", "tls_server", build_issuer(ca))
    for item in (root, ca, leaf):
        result = provision(bench, item)
        assert not result.get("failed"), result["msg"]
    for text in ("pathlen:0", "DNS:example.com", "IP:10.0.0.0/255.0.0.0", "email:example.com", "Excluded"):
        assert text in show(ca)
    assert verifies(leaf, root)
    assert "path length" in provision(bench, declare(bench, "sub", "ca", build_issuer(ca)))["msg"]
    assert "name constraints" in provision(bench, declare(bench, "a.test", "tls_server", build_issuer(ca)))["msg"]
    assert "at most 0" in provision(bench, declare(bench, "deep", "ca", build_issuer(root), path_length=1))["msg"]

    key = Path(ca["key"]).read_bytes()
    names["permitted"].append("example.org")
    root["path_length"] = 2
    bench.succeed("rotate", keys=[root, ca])
    assert "DNS:example.org" in show(ca) and "pathlen:2" in show(root)
    assert Path(ca["key"]).read_bytes() == key
    names["permitted"].reverse()
    assert not bench.succeed("rotate", keys=[root, ca])["changed"]
    assert not provision(bench, ca)["changed"]


@pytest.mark.parametrize("names", [[], [""], ["10.0.0.1/8"], ["a b"], ["https://example.com/path"], ["UPN:a"]])
def test_invalid_name_constraints_are_refused(names):
    with pytest.raises(OptionError, match="name_constraints"):
        ca_limits.read_name_constraints({"name_constraints": {"permitted": names}})


def test_a_bare_csr_gets_purpose_and_names_within_the_limits(bench, tmp_path):
    ca = authority(tmp_path / "limited", nameConstraints="critical,permitted;DNS:example.com")
    options = {"key": str(ca.key), "certificate": str(ca.certificate), "purpose": "tls_server"}
    options["requests"] = [create_csr(tmp_path, "board.example.com")]
    for names, host in (([], "board.example.com"), (["ilo.example.com"], "ilo.example.com")):
        pem = bench.succeed("signed_certificates", **options, names=names)["results"][0]["issued"]
        assert "OK" in verify_with_openssl(ca.certificate, pem, "-purpose", "sslserver", "-verify_hostname", host)
        assert f"DNS:{host}".encode() in host_side.openssl("x509", "-text", stdin=pem.encode())

    assert "name constraints" in bench.run("signed_certificates", {**options, "names": ["a.test"]})["msg"]
    options["requests"] = [create_csr(tmp_path, "mail.example.com", "keyUsage=keyAgreement")]
    assert "contradicts" in bench.run("signed_certificates", options)["msg"]


@pytest.mark.parametrize(
    ("days", "algorithm", "text"),
    [(826, "ec-p256", "825 days"), (825, "ed25519", "Browsers"), (2, "ec-p521", "Chrome"), (1, "ec-p256", "daily")],
)
def test_an_impractical_server_certificate_causes_one_warning(bench, days, algorithm, text):
    item = declare(bench, "www.example.com", "tls_server", {"self_signed": {"days": days}}, algorithm=algorithm)
    bench.create_vault()
    warnings = provision(bench, item)["warnings"]
    assert len(warnings) == 1 and text in warnings[0], warnings
    assert not provision(bench, item).get("warnings")
    if days == 1:
        assert "before the next daily run" in str(bench.succeed("rotate", keys=[item])["warnings"])


@pytest.mark.parametrize(("others", "subject"), [([], None), (["www.example.com"], {"CN": "www.example.com"})])
def test_acme_gets_no_address_as_common_name_and_keeps_its_certificate(bench, others, subject):
    item = declare(bench, "www", "tls_server", names=["192.0.2.1", *others])
    provision(bench, item)
    assert "CN=192.0.2.1" in show(item).replace(" ", "")

    item["issuer"] = {"acme": {"directory": "https://ca.invalid/", "account_key": "/unused", "webroot": "/unused"}}
    declared = declared_keys.read([item])
    (csr,) = declared_keys.select(declared, "csr", None, False)
    (order,) = declared_keys.select(declared, "key_certificate", None, False)
    assert csr.get("subject") == order.get("subject") == subject
    del order["issuer"], order["replace_placeholder"]
    assert not bench.succeed("key_certificate", keys=[order])["changed"]
    assert bench.succeed("csr", keys=[csr])["changed"]
    assert not bench.succeed("key_certificate", keys=[order])["changed"]
