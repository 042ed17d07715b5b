# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ACME modules against a server that is busy, slow or wrong, and with options that are wrong."""

from __future__ import annotations

import datetime
import email.utils
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
import story
from ansible.errors import AnsibleFilterError
from authorities import authority, create_csr, signed_by_openssl
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from scripted_acme import Script, run_module, start_scripted_server

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import (
    acme_account,
    acme_connection,
    renewal_information,
)

NAME = "www.example.com"
SAN = f"subjectAltName=DNS:{NAME}"


def problem(status: int, kind: str, retry_after: object = None) -> tuple[int, dict, dict]:
    body = {"type": f"urn:ietf:params:acme:error:{kind}", "detail": "a \x1b[2J reason"}
    return status, body, {} if retry_after is None else {"Retry-After": retry_after}


@pytest.fixture(name="slept", autouse=True)
def _slept(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The pauses, on a clock that only they advance."""
    slept: list[float] = []
    clock = SimpleNamespace(
        sleep=lambda seconds: seconds and slept.append(seconds), monotonic=lambda: sum(slept), time=time.time
    )
    monkeypatch.setattr(acme_connection, "time", clock)
    return slept


@pytest.fixture(name="server")
def _server(tmp_path: Path) -> Iterator[Script]:
    with start_scripted_server(tmp_path / "server") as server:
        url = server.url
        directory = {name: f"{url}/{name}" for name in ("newNonce", "newAccount", "newOrder", "revokeCert")}
        challenge = {"type": "http-01", "status": "pending", "url": f"{url}/challenge", "token": "t" * 43}
        pending = {"status": "pending", "identifier": {"type": "dns", "value": NAME}, "challenges": [challenge]}
        server.answers = {
            "/dir": [(200, directory, {})],
            "/newNonce": [(200, {}, {})],
            "/newAccount": [(200, {}, {"Location": f"{url}/account"})],
            "/newOrder": [(201, {}, {"Location": f"{url}/order"})],
            "/order": [(200, {"status": "pending", "authorizations": [f"{url}/authz"]}, {})],
            "/authz": [(200, pending, {})],
            "/challenge": [(200, {}, {})],
        }
        yield server


@pytest.fixture(name="settings")
def _settings(server: Script, tmp_path: Path) -> dict:
    create_csr(tmp_path, "account")
    files = {"ca_cert": server.ca_cert, "account_key": str(tmp_path / "account.key")}
    return {"directory": f"{server.url}/dir", "webroot": "/var/www", **files}


def order(settings: dict, *extensions: str, count: int = 1, replaces: str | None = None) -> dict:
    csr = create_csr(Path(settings["account_key"]).parent, "www", *(extensions or [SAN]))
    return run_module("acme_order", acme=settings, orders=[{"request": csr, "replaces": replaces}] * count)


def test_bad_nonces_and_pauses_are_outlasted(server: Script, settings: dict, slept: list[float]) -> None:
    date = email.utils.formatdate(time.time() + 60, usegmt=True)
    busy = [problem(429, "rateLimited", 7), problem(502, ""), problem(503, "", "soon"), problem(503, "", date)]
    server.answers["/newOrder"][:0] = [*[problem(400, "badNonce")] * 10, *busy]
    result = order(settings)
    assert result["results"][0]["challenges"][0]["name"] == "t" * 43
    assert slept[:3] == [7, 0.5, 1] and 1 < slept[3] <= 60


@pytest.mark.parametrize(
    ("answer", "error", "attempts"),
    [
        (problem(429, "rateLimited", 3600), "IssuerUnavailable", 1),
        (problem(429, "rateLimited"), "IssuerRefused", 2),
        (problem(500, "serverInternal"), "IssuerUnavailable", 5),
        (problem(400, "badNonce"), "IssuerRefused", 60),
        ((307, {}, {"Location": "/order"}), "IssuerRefused", 2),
        ((201, {}, {"Location": "/relative"}), "FormatError", 2),
        ((201, "x" * 1_000_001, {}), "FormatError", 2),
    ],
    ids=["long pause", "limit", "broken", "nonces", "redirect", "no URL", "huge"],
)
def test_failures_are_bounded(server: Script, settings: dict, answer: tuple, error: str, attempts: int) -> None:
    server.answers["/newOrder"] = [answer]
    result = order(settings, count=2)
    assert (result["error_class"], result["changed"]) == (error, False) and result["msg"].isprintable()
    assert len(server.list_payloads("/newOrder")) == attempts and not server.list_payloads("/order")


@pytest.mark.parametrize("token", ["../" * 9 + "etc/passwd", "t" * 43 + "\n", "short", "t" * 300, None, ["t" * 43]])
def test_a_token_is_not_a_path(server: Script, settings: dict, token: object) -> None:
    server.answers["/authz"][0][1]["challenges"][0]["token"] = token
    result = order(settings)
    assert result["error_class"] == "FormatError" and result["results"][0]["challenges"] == []


def test_only_ordered_names_are_validated(server: Script, settings: dict) -> None:
    assert order(settings, "subjectAltName=DNS:other.example.com")["error_class"] == "FormatError"


def test_a_validation_that_never_ends(server: Script, settings: dict, slept: list[float]) -> None:
    server.answers["/authz"][0][2]["Retry-After"] = 50
    result = run_module("acme_certificates", acme=settings, orders=order(settings)["results"])
    assert result["error_class"] == "IssuerUnavailable" and slept == [50, 50]


@pytest.mark.parametrize(
    "extensions",
    [
        [SAN, "keyUsage=keyAgreement"],
        ["keyUsage=digitalSignature"],
        ["subjectAltName=DNS:*.example.com"],
        ["subjectAltName=email:a@example.com"],
        ["subjectAltName=DNS:a;b.example.com"],
    ],
)
def test_unsuitable_csrs_are_not_submitted(server: Script, settings: dict, extensions: list[str]) -> None:
    assert order(settings, *extensions)["error_class"] == "OptionError" and not server.seen


@pytest.mark.parametrize("demand", [{"termsOfService": "https://example.com/terms"}, {"externalAccountRequired": True}])
def test_no_account_without_what_the_ca_demands(server: Script, settings: dict, demand: dict) -> None:
    server.answers["/dir"][0][1]["meta"] = demand
    server.answers["/newAccount"] = [problem(400, "accountDoesNotExist")]
    assert order(settings)["error_class"] == "OptionError"
    assert server.list_payloads("/newAccount") == [{"onlyReturnExisting": True}]


def test_an_untrusted_server_gets_nothing(server: Script, settings: dict) -> None:
    assert order({**settings, "ca_cert": None})["error_class"] == "IssuerUnavailable" and not server.seen


def test_wrong_options(server: Script, settings: dict, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    keys = [
        {"key": str(tmp_path / "mail.key"), "usage": "key_agreement", "algorithm": "ec-p256"},
        {"key": str(tmp_path / "edwards.key"), "usage": "authentication", "algorithm": "ed25519"},
    ]
    story.Machine("controller", tmp_path, tmp_path / "vault.db").run("private_key", keys=keys)
    for wrong in (
        *({"account_key": key["key"]} for key in keys),
        *({"directory": settings["directory"].replace("https", "http")}, {"dns_tasks": "/dns.yml"}, {"timeout": 0}),
        *({"eab_key_id": "a"}, {"eab_key_id": "a", "eab_hmac_key": "not base64"}, {"ca_cert": str(tmp_path / "no")}),
    ):
        with pytest.raises(OptionError):
            order({**settings, **wrong})
    with pytest.raises(KeyNotFound):
        order({**settings, "account_key": str(tmp_path / "missing.key")})
    monkeypatch.setattr(acme_account, "josepy", None)
    with pytest.raises(OptionError):
        order(settings)
    assert not server.seen


def test_the_replaced_certificate_is_named_where_that_works(server: Script, settings: dict) -> None:
    order(settings, replaces="a.b")
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    server.answers["/newOrder"][:0] = [problem(409, "alreadyReplaced")]
    assert "failed" not in order(settings, replaces="a.b")
    assert [payload.get("replaces") for payload in server.list_payloads("/newOrder")] == [None, "a.b", None]


@pytest.fixture(name="leaf")
def _leaf(tmp_path: Path) -> x509.Certificate:
    issued = signed_by_openssl(authority(tmp_path / "ca"), create_csr(tmp_path, "leaf", SAN))
    return x509.load_pem_x509_certificate(issued.encode())


def test_revocation(server: Script, settings: dict, leaf: x509.Certificate) -> None:
    options = {"acme": settings, "certificates": [leaf.public_bytes(Encoding.PEM).decode()], "reason": "keyCompromise"}
    server.answers["/revokeCert"] = [problem(400, "badRevocationReason")]
    result = run_module("acme_revocation", **options)
    assert (result["error_class"], result["results"][0]["state"]) == ("NotRevoked", "failed")
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    assert run_module("acme_revocation", **options)["results"][0]["state"] == "unknown"
    assert len(server.list_payloads("/revokeCert")) == 1, "what the server does not know is not sent"


@pytest.mark.parametrize(
    "answer",
    [
        (200, {"suggestedWindow": {"start": "2020-01-02T00:00:00Z", "end": "2020-01-01T00:00:00Z"}}, {}),
        (200, {"suggestedWindow": {"start": "2020-13-01T00:00:00Z", "end": 5}}, {}),
        (200, [], {}),
        problem(503, "", 3600),
    ],
)
def test_bad_renewal_information_is_a_warning(server: Script, leaf: x509.Certificate, answer: tuple) -> None:
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    server.answers[f"/ari/{renewal_information.identify_certificate(leaf)}"] = [answer]
    row = {"key": "/a.key", "leaf": leaf.public_bytes(Encoding.DER).hex(), "not_after": "2900-01-01T00:00:00Z"}
    item = {"acme": {"directory": f"{server.url}/dir", "ca_cert": server.ca_cert}, "issuer_id": "acme"}
    rows = [{**row, "issuer_id": "acme"}]
    after, warnings = renewal_information.add_renewal_times(rows, [item], datetime.datetime.now(datetime.timezone.utc))
    assert after == rows and len(warnings) == 1 and server.seen[-1][0].startswith("/ari/")


def test_hosts_get_no_credentials(settings: dict) -> None:
    key = {"key": "/a.key", "request": {"path": "/a.csr"}}
    (item,) = key_options([key], "key_rotation", {"acme": {**settings, "eab_key_id": "a", "eab_hmac_key": "c2VjcmV0"}})
    assert set(item["acme"]) == {"directory", "ca_cert"}
    for wrong in ({"acme": settings}, {"issuer": {"acme": {**settings, "webroot": "www"}}}):
        with pytest.raises(AnsibleFilterError):
            key_options([{**key, **wrong}], "key_rotation")
