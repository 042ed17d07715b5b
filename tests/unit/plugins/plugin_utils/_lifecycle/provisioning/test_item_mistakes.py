# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A mistake in an item is found before its key is generated or replaced, and spares the other keys."""

from __future__ import annotations

import pytest
from hsm.token_site import TokenSite
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    KeyopsError,
    OptionError,
    PolicyRefused,
)


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("scene"))


@pytest.fixture(name="host")
def _host(scene, request):
    return scene.machine(request.node.name.replace("[", "-").strip("]"))


def build_item(host, name, request=(), **options):
    csr = {"path": str(host.folder / f"{name}.csr"), "subject": f"CN={name}", **dict(request)}
    return {"key": str(host.folder / f"{name}.key"), "usage": "authentication", "request": csr, **options}


MISTAKES = {
    "name": ({"subject_alt_name": ["www.example.com"]}, {}, "has no type; write DNS:www.example.com$"),
    "address": ({"subject_alt_name": ["2001:db8::1"]}, {}, "write IP:2001:db8::1$"),
    "email": ({"subject_alt_name": ["anna@example.com"]}, {}, "write email:anna@example.com$"),
    "no-subject": ({"subject": None}, {}, "subject: is empty"),
    "ca": ({"certificate_authority": True}, {}, "certificate_authority: "),
    "path": ({"path": "bad.csr"}, {}, "not an absolute path"),
    "mode": ({"mode": "0666"}, {}, "mode: "),
    "verify": ({}, {"verify": {"port": 443}}, "verify.port: "),
    "several": (
        {"subject": "XX=a", "subject_alt_name": ["a.example", "b.example"], "extended_key_usage": ["web"]},
        {},
        "subject: .*DNS:a.example.*DNS:b.example.*extended_key_usage: ",
    ),
}


@pytest.mark.parametrize("name", MISTAKES)
def test_only_the_key_with_a_mistake_is_not_generated(host, name):
    request, options, message = MISTAKES[name]
    keys = [build_item(host, "bad", request, **options), build_item(host, "good")]
    with pytest.raises(OptionError, match=f"bad.key was not generated: .*{message}"):
        host.run("provision", key_owner="web", keys=keys)
    assert not (host.folder / "bad.key").exists()
    assert (host.folder / "good.csr").exists()


def test_check_mode_reports_the_mistake(host):
    with pytest.raises(OptionError, match="extended_key_usage: "):
        host.run("provision", True, key_owner="web", keys=[build_item(host, "bad", {"extended_key_usage": ["web"]})])


def test_a_key_is_not_replaced_while_its_item_has_a_mistake(host):
    host.run("provision", key_owner="web", keys=[build_item(host, "www")])
    before = (host.folder / "www.key").read_bytes()
    item = build_item(host, "www", {"subject_alt_name": ["www"]}, regenerate="always")
    with pytest.raises(OptionError, match="write DNS:www"):
        host.run("provision", key_owner="web", keys=[item])
    assert (host.folder / "www.key").read_bytes() == before


def provision(host, *keys, **options):
    return host.run("provision", key_owner="web", keys=list(keys), **options)


def list_keys(host):
    return sorted(path.stem for path in host.folder.glob("*.key"))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"owner": "no-such-user", "mode": "0666"}, "mode: .*owner: there is no user"),
        ({"group": "no-such-group"}, "group: there is no group"),
        ({"path": "/no-such-directory/requests/bad.csr"}, "does not exist"),
        ({"possession": {"key": "/signer.key", "certificate": "/signer.pem"}}, "can sign its own CSR"),
    ],
    ids=["owner", "group", "directory", "possession"],
)
def test_the_host_finds_mistakes_in_a_csr_without_an_issuer(host, options, message):
    with pytest.raises((OptionError, FileError), match=f"bad.key was not generated: .*{message}"):
        provision(host, build_item(host, "bad", options), build_item(host, "good"))
    assert list_keys(host) == ["good"]
    assert (host.folder / "good.csr").exists()


def test_a_key_is_not_replaced_if_its_csr_could_not_be_written(host):
    provision(host, build_item(host, "www"))
    before = (host.folder / "www.key").read_bytes()
    with pytest.raises(FileError, match="there is no user"):
        provision(host, build_item(host, "www", {"owner": "no-such-user"}, regenerate="always"))
    assert (host.folder / "www.key").read_bytes() == before


@pytest.mark.parametrize(
    ("rule", "value"),
    [
        ("certificate_required_extended_key_usage", "serverAuth"),
        ("certificate_forbidden_key_usage", "digitalSignature"),
    ],
)
def test_no_key_is_generated_for_a_csr_that_the_policy_forbids(host, rule, value):
    policy = {"usages": {"authentication": {rule: [value]}}}
    with pytest.raises(PolicyRefused, match=f"bad.key was not generated: .*{rule}"):
        provision(host, build_item(host, "bad"), build_item(host, "good", usage="signature"), policy=policy)
    assert list_keys(host) == ["good"]


@pytest.mark.parametrize(
    ("option", "file", "generated"),
    [
        ("path", "second.csr", ["good"]),
        ("path", "link/second.csr", ["good"]),
        ("path", "second.pem", ["good"]),
        ("path", "second.key", ["good", "second"]),
        ("certificate", "second.pem", ["good"]),
        ("certificate", "second.key", ["good", "second"]),
    ],
    ids=["csr", "link", "csr-certificate", "csr-key", "certificate", "certificate-key"],
)
def test_no_key_is_generated_for_the_file_of_another_item(host, option, file, generated):
    (host.folder / "link").symlink_to(host.folder)
    first, second, good = (build_item(host, name) for name in ("first", "second", "good"))
    first["certificate"] = str(host.folder / "first.pem")
    (first["request"] if option == "path" else first)[option] = str(host.folder / file)
    with pytest.raises(OptionError, match=f"first.key.* not generated: {option}: .*a path of its own"):
        provision(host, first, second, good, issuer="self_signed")
    assert list_keys(host) == generated
    assert (host.folder / "good.pem").exists()


def test_keys_may_share_a_file_that_is_only_read_and_a_new_directory(host):
    shared = {"certificate": str(host.folder / "chain.pem")}
    without_csr = {"key": str(host.folder / "a/b/c/plain.key"), "usage": "signature"}
    nested = build_item(host, "first", {"path": str(host.folder / "a/b/c/first.csr")}, **shared)
    provision(host, nested, build_item(host, "second", **shared), without_csr)
    assert list_keys(host) == ["first", "second"]


def test_a_key_is_generated_only_once_its_possession_is_right(host):
    provision(host, build_item(host, "signer"), build_item(host, "other"), issuer="self_signed")

    def provision_with(key, certificate, subject):
        possession = {"key": str(host.folder / key), "certificate": str(host.folder / certificate)}
        request = {"possession": possession, "subject": subject}
        provision(host, build_item(host, "mail", request, usage="key_agreement", algorithm="x25519", archive=False))

    for *arguments, message in (
        ("missing.key", "signer.pem", "CN=signer", "missing.key"),
        ("signer.key", "other.pem", "CN=signer", "does not match"),
        ("signer.key", "signer.pem", "CN=mail", "the same subject"),
    ):
        with pytest.raises(KeyopsError, match=f"mail.key was not generated: .*{message}"):
            provision_with(*arguments)
        assert "mail" not in list_keys(host)
    provision_with("signer.key", "signer.pem", "CN=signer")
    assert (host.folder / "mail.csr").exists()


def test_a_decryption_key_without_a_subject_is_not_generated_on_a_token(tmp_path):
    site = TokenSite(tmp_path)
    del site.item["request"]["subject"]
    site.item["request"].pop("subject_alt_name", None)
    good = {"key": str(tmp_path / "good.key"), "usage": "signature"}
    result = site.run("provision", {"keys": [site.item, good], **site.archiving})
    assert "was not generated: subject: is empty" in result["msg"]
    assert site.list_objects("privkey", "ID") == []
    assert (tmp_path / "good.key").exists()


def test_the_policy_judges_the_key_usage_of_the_declared_algorithm(host):
    policy = {"usages": {"key_transport": {"certificate_forbidden_key_usage": ["dataEncipherment"]}}}
    options = {"usage": "key_transport", "archive": False}
    rsa = build_item(host, "rsa", algorithm="rsa-2048", **options)
    with pytest.raises(PolicyRefused, match=r"rsa\.key was not generated: "):
        provision(host, rsa, build_item(host, "kem", algorithm="ml-kem-768", **options), policy=policy)
    assert list_keys(host) == ["kem"]
    assert (host.folder / "kem.csr").exists()
