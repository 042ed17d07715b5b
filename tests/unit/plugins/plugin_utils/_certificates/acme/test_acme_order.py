# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ACME modules against a server that is busy, slow or wrong, and with options that are wrong."""

from __future__ import annotations

import datetime
import email.utils
import json
import os
import stat
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import josepy
import pytest
from ansible.errors import AnsibleTemplatePluginError
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from issuers.authorities import authority, create_csr, signed_by_openssl
from issuers.scripted_acme import Script, run_module, start_scripted_server
from plays import story

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyNotFound,
    KeyUnreadable,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import scheduled_run
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import (
    acme_account,
    acme_connection,
    renewal_information,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.controller_state import get_state_directory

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
        (problem(500, "serverInternal"), "IssuerUnavailable", 6),
        ((502, b"Bad Gateway", {}), "IssuerUnavailable", 10),
        (problem(400, "badNonce"), "IssuerRefused", 60),
        ((307, {}, {"Location": "/order"}), "IssuerRefused", 2),
        ((201, {}, {"Location": "/relative"}), "FormatError", 2),
        ((201, "x" * 1_000_001, {}), "FormatError", 2),
    ],
    ids=["long pause", "limit", "broken", "proxy", "nonces", "redirect", "no URL", "huge"],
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
    assert result["error_class"] == "IssuerUnavailable" and slept[:2] == [50, 50] and sum(slept) <= 120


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


@pytest.mark.parametrize(
    "refusal", [problem(429, "rateLimited"), problem(403, "rateLimited"), problem(503, "serverInternal")]
)
def test_a_temporary_refusal_causes_no_order_without_the_replaced_certificate(
    server: Script, settings: dict, refusal: tuple
) -> None:
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    server.answers["/newOrder"] = [refusal]
    assert order(settings, replaces="a.b")["failed"]
    assert {payload.get("replaces") for payload in server.list_payloads("/newOrder")} == {"a.b"}


@pytest.fixture(name="leaf")
def _leaf(tmp_path: Path) -> x509.Certificate:
    issued = signed_by_openssl(authority(tmp_path / "ca"), create_csr(tmp_path, "leaf", SAN))
    return x509.load_pem_x509_certificate(issued.encode())


def revoke(settings: dict, leaf: x509.Certificate, count: int = 1) -> dict:
    certificates = [leaf.public_bytes(Encoding.PEM).decode()] * count
    return run_module("acme_revocation", acme=settings, certificates=certificates, reason="keyCompromise")


def test_revocation(server: Script, settings: dict, leaf: x509.Certificate, reported: list) -> None:
    server.answers["/revokeCert"] = [problem(400, "badRevocationReason")]
    result = revoke(settings, leaf)
    assert (result["error_class"], result["results"][0]["state"]) == ("NotRevoked", "failed")
    assert not reported

    server.seen.clear()
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    assert revoke(settings, leaf)["results"][0]["state"] == "unknown"
    assert not server.list_payloads("/revokeCert"), "what the server does not know is not sent"


def test_a_refused_reason_is_omitted_and_reported(
    server: Script, settings: dict, leaf: x509.Certificate, reported: list
) -> None:
    server.answers["/revokeCert"] = [problem(400, "badRevocationReason"), (200, {}, {})]
    result = revoke(settings, leaf)
    assert [payload.get("reason") for payload in server.list_payloads("/revokeCert")] == [1, None]
    assert result["changed"] and f"{leaf.serial_number:x} was revoked without a reason" in reported[0].cause


@pytest.mark.parametrize("refusals", [[problem(500, "serverInternal")] * 3, [problem(429, "rateLimited", 3600)]])
def test_a_failed_revocation_does_not_stop_the_next(
    server: Script, settings: dict, leaf: x509.Certificate, refusals: list[tuple]
) -> None:
    server.answers["/revokeCert"] = [*refusals, (200, {}, {})]
    first, second = revoke(settings, leaf, count=2)["results"]
    assert (first["state"], second["state"]) == ("failed", "revoked") and "[2J reason" in first["problem"]


def test_no_delay_prevents_a_revocation(server: Script, settings: dict, leaf: x509.Certificate) -> None:
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    server.answers[f"/ari/{renewal_information.identify_certificate(leaf)}"] = [problem(503, "", 3600)]
    server.answers["/newOrder"] = [problem(429, "rateLimited", 3600)]
    server.answers["/revokeCert"] = [(200, {}, {})]
    assert order(settings)["failed"]
    assert revoke(settings, leaf)["results"][0]["state"] == "revoked"


def test_only_an_unreachable_server_stops_everything(
    server: Script, settings: dict, leaf: x509.Certificate, slept: list[float]
) -> None:
    gateway_error = (502, b"Bad Gateway", {})
    server.answers["/dir"].append(gateway_error)
    server.answers["/newOrder"] = [(502, b"Bad Gateway", {"Replay-Nonce": ""})]
    rows = order(settings, count=3)["results"]
    assert all("is unavailable (HTTP 502)" in row["error"] for row in rows) and sum(slept) == 8

    slept.clear()
    rows = revoke(settings, leaf, count=3)["results"]
    assert [row["state"] for row in rows] == ["failed"] * 3 and sum(slept) == 7.5


@pytest.mark.parametrize(
    "answer",
    [
        (200, {"suggestedWindow": {"start": "2020-01-02T00:00:00Z", "end": "2020-01-01T00:00:00Z"}}, {}),
        (200, {"suggestedWindow": {"start": "2020-13-01T00:00:00Z", "end": 5}}, {}),
        (200, [], {}),
        problem(503, "", 3600),
    ],
)
def test_bad_renewal_information_is_a_warning(
    server: Script, leaf: x509.Certificate, answer: tuple, reported: list
) -> None:
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"
    server.answers[f"/ari/{renewal_information.identify_certificate(leaf)}"] = [answer]
    row = {"key": "/a.key", "leaf": leaf.public_bytes(Encoding.DER).hex(), "not_after": "2900-01-01T00:00:00Z"}
    item = {"acme": {"directory": f"{server.url}/dir", "ca_cert": server.ca_cert}, "issuer_id": "acme"}
    rows = [{**row, "issuer_id": "acme"}]
    after = renewal_information.add_renewal_times(rows, [item], datetime.datetime.now(datetime.UTC))
    if answer[0] == 503:  # the order can still name the certificate
        assert after[0].pop("renewal_id") == renewal_information.identify_certificate(leaf)
    assert after == rows and len(reported) == 1 and server.seen[-1][0].startswith("/ari/")


def test_hosts_get_no_credentials(settings: dict) -> None:
    key = {"key": "/a.key", "request": {"path": "/a.csr"}}
    (item,) = key_options([key], "key_rotation", {"acme": {**settings, "eab_key_id": "a", "eab_hmac_key": "c2VjcmV0"}})
    assert set(item["acme"]) == {"directory", "ca_cert"}
    for wrong in ({"acme": settings}, {"issuer": {"acme": {**settings, "webroot": "www"}}}):
        with pytest.raises(AnsibleTemplatePluginError):
            key_options([{**key, **wrong}], "key_rotation")


def list_delay_files() -> list[Path]:
    return list((get_state_directory() / "acme-delays").iterdir())


def test_a_rate_limit_concerns_one_set_of_names(server: Script, settings: dict, tmp_path: Path) -> None:
    server.answers["/newOrder"].insert(0, problem(429, "rateLimited", 122400))
    limited = create_csr(tmp_path, "a", "subjectAltName=DNS:a.example.com,DNS:b.example.com")
    reordered = create_csr(tmp_path, "b", "subjectAltName=DNS:B.example.com,DNS:a.example.com")
    csrs = [limited, create_csr(tmp_path, "c", SAN), reordered]

    first, other, again = run_module("acme_order", acme=settings, orders=[{"request": csr} for csr in csrs])["results"]

    assert "HTTP 429 rateLimited" in first["error"] and again["error"] == first["error"]
    assert other["url"] and len(server.list_payloads("/newOrder")) == 2


@pytest.mark.parametrize(("asked", "obeyed"), [(122400, 122400), (10**30, 7 * 86400)])
def test_a_long_delay_is_obeyed_across_runs(
    server: Script, settings: dict, monkeypatch: pytest.MonkeyPatch, asked: int, obeyed: int
) -> None:
    start = times.now()

    def order_after(seconds: int) -> dict:
        monkeypatch.setattr(times, "now", lambda: start + datetime.timedelta(seconds=seconds))
        return order(settings)

    server.answers["/newOrder"].insert(0, problem(429, "rateLimited", asked))
    first = order_after(0)
    server.seen.clear()
    assert order_after(obeyed - 1) == first and not server.seen
    assert first["error_class"] == "IssuerUnavailable"
    assert "failed" not in order_after(obeyed)
    assert "failed" not in order_after(-7 * 86400), "it was stored while the clock was wrong"


def test_a_delay_ends_with_its_file_and_concerns_one_server(server: Script, settings: dict) -> None:
    server.answers["/newOrder"].insert(0, problem(429, "rateLimited", 3600))
    message = order(settings)["msg"]
    (path,) = list_delay_files()
    assert f"delete {path}" in message and stat.S_IMODE(path.stat().st_mode) == 0o600

    server.answers["/staging"] = server.answers["/dir"]
    assert "failed" not in order({**settings, "directory": f"{server.url}/staging"})
    path.unlink()
    assert "failed" not in order(settings)


def test_a_renewal_is_delayed_only_if_one_was_refused(server: Script, settings: dict) -> None:
    offer_renewal_information(server)
    server.answers["/newOrder"] = [problem(429, "rateLimited", 3600)]
    for replaces in (None, "a.b", "a.b", None):
        assert order(settings, replaces=replaces)["failed"]
    assert len(server.list_payloads("/newOrder")) == 2


def test_a_delay_after_the_order_is_stored_too(server: Script, settings: dict) -> None:
    server.answers["/challenge"] = [problem(429, "rateLimited", 3600)]
    result = run_module("acme_certificates", acme=settings, orders=order(settings)["results"])
    assert result["error_class"] == "IssuerUnavailable" and order(settings)["msg"] == result["msg"]


def test_old_delay_files_are_removed(server: Script, settings: dict) -> None:
    server.answers["/newOrder"] = [problem(429, "rateLimited", 3600)]
    order(settings)
    (old,) = list_delay_files()
    os.utime(old, (0, time.time() - 8 * 86400))
    order(settings, "subjectAltName=DNS:other.example.com")
    assert len(list_delay_files()) == 1 and not old.exists()


def test_unusable_state_is_only_a_warning(
    server: Script, settings: dict, reported: list, monkeypatch: pytest.MonkeyPatch
) -> None:
    server.answers["/newOrder"][:0] = [problem(429, "rateLimited", 3600)]
    order(settings)
    (path,) = list_delay_files()
    path.write_text("{")
    result = order(settings)
    assert "failed" not in result and str(path) in reported[0].cause

    monkeypatch.setenv("XDG_STATE_HOME", str(path))
    server.answers["/newOrder"][:0] = [problem(429, "rateLimited", 3600)]
    result = order(settings)
    assert "rateLimited" in result["msg"] and "delete" not in result["msg"]
    assert reported[-1].id == "unwritable-acme-state"


def build_authorization(server: Script, status: str = "pending", **challenge: object) -> dict:
    """Return the server's first authorization with another status, and other members in its challenge."""
    first = server.answers["/authz"][0][1]
    return {**first, "status": status, "challenges": [{**first["challenges"][0], **challenge}]}


@pytest.mark.parametrize(
    ("status", "error", "waits"),
    [
        ("pending", "IssuerRefused", False),
        ("invalid", "IssuerRefused", False),
        ("processing", "IssuerUnavailable", True),
    ],
)
def test_a_failed_challenge_of_a_pending_authorization(
    server: Script, settings: dict, slept: list[float], status: str, error: str, waits: bool
) -> None:
    """The first two are step-ca's answers. OpenBao gives the third while it tries again."""
    orders = order(settings)["results"]
    failed = build_authorization(server, error=problem(400, "connection")[1])
    failed["challenges"][0]["status"] = status
    server.answers["/authz"].append((200, failed, {}))

    result = run_module("acme_certificates", acme=settings, orders=orders * 2)

    assert result["error_class"] == error and bool(slept) == waits
    assert all("connection: a" in row["error"] and "port 80" in row["error"] for row in result["results"])
    assert len(server.list_payloads("/order")) == 3, "the second order was tried too"


def script_issuance(server: Script, settings: dict, **headers: str) -> tuple[list[dict], str]:
    """Return the results of acme_order, and the certificate with which the server will complete that order."""
    orders = order(settings)["results"]
    issued = signed_by_openssl(authority(Path(settings["account_key"]).parent / "Root"), orders[0]["request"])
    server.answers["/order"].append((200, {"status": "ready", "finalize": f"{server.url}/finalize"}, {}))
    server.answers["/finalize"] = [(200, {"status": "processing"}, {"Retry-After": 86400})]
    server.answers["/order"].append((200, {"status": "valid", "certificate": f"{server.url}/certificate"}, {}))
    server.answers["/certificate"] = [(200, issued.encode(), headers)]
    valid = build_authorization(server, "valid")
    server.answers["/authz"] = [(200, build_authorization(server), {"Retry-After": 86400})] * 3 + [(200, valid, {})]
    return orders, issued


def test_a_huge_estimate_of_a_pending_authorization_is_ignored(server: Script, settings: dict) -> None:
    """ZeroSSL answers like this."""
    orders, issued = script_issuance(server, settings)
    assert run_module("acme_certificates", acme=settings, orders=orders)["results"] == [{"issued": issued}]
    assert not get_state_directory().exists()


def test_a_lagging_replica_loses_no_certificate(server: Script, settings: dict) -> None:
    orders, issued = script_issuance(server, settings)
    server.answers["/order"].insert(2, server.answers["/order"][1])  # still ready after it was finalized
    paths = ("/order", "/authz", "/challenge", "/finalize", "/certificate")
    for path in paths:
        server.answers[path][:0] = [problem(404, "malformed")] * 2
    assert run_module("acme_certificates", acme=settings, orders=orders)["results"] == [{"issued": issued}]
    assert len(server.list_payloads("/newOrder")) == 1
    assert all(len(server.list_payloads(path)) > 2 for path in paths)


def test_an_order_that_stays_missing_is_refused(server: Script, settings: dict, slept: list[float]) -> None:
    server.answers["/order"] = [problem(404, "malformed")]
    result = order(settings)
    assert result["error_class"] == "IssuerRefused" and "HTTP 404" in result["msg"] and slept == [0.5, 1, 2, 4, 8]


def test_an_unusable_alternate_chain_loses_no_certificate(
    server: Script, reported: list, settings: dict, leaf: x509.Certificate
) -> None:
    urls = [f"{server.url}/missing", f"{server.url}/other", f"{server.url}/busy", "/relative"]
    orders, issued = script_issuance(server, settings, Link=", ".join(f'<{url}>;rel="alternate"' for url in urls))
    server.answers["/other"] = [(200, leaf.public_bytes(Encoding.PEM), {})]
    server.answers["/busy"] = [problem(429, "rateLimited", 3600)]

    result = run_module("acme_certificates", acme={**settings, "preferred_chain": "ca"}, orders=orders)

    assert result["results"] == [{"issued": issued}]
    assert "it offers 'Root'" in reported[0].cause and reported[0].cause.count("an unusable chain") == 4


def test_a_profile_must_be_offered(server: Script, settings: dict) -> None:
    settings["profile"] = "shortlived"
    assert "offers no profiles" in order(settings)["msg"]
    directory = server.answers["/dir"][0][1]
    directory["meta"] = {"profiles": {"tlsserver": "", "classic": ""}}
    result = order(settings)
    assert result["error_class"] == "OptionError" and "use one of classic, tlsserver" in result["msg"]
    assert not server.list_payloads("/newAccount")

    directory["meta"]["profiles"]["shortlived"] = ""
    directory["renewalInfo"] = f"{server.url}/ari"
    server.answers["/newOrder"].insert(0, problem(409, "alreadyReplaced"))
    assert "failed" not in order(settings, replaces="a.b")
    assert [payload["profile"] for payload in server.list_payloads("/newOrder")] == ["shortlived"] * 2


@pytest.mark.parametrize(
    ("answers", "have_details"),
    [
        ([], [True]),
        ([problem(400, "accountDoesNotExist")], [True, True]),
        ([problem(401, "unauthorized")], [True, False]),
        ([problem(400, "malformed"), problem(400, "accountDoesNotExist")], [True, False, True]),
    ],
    ids=["existing", "new", "binding is used up", "step-ca refuses a contact in a look-up"],
)
def test_the_binding_and_contact_are_sent_unless_they_are_refused(
    server: Script, settings: dict, answers: list[tuple], have_details: list[bool]
) -> None:
    settings.update(contact=["mailto:pki@example.com"], eab_key_id="a", eab_hmac_key="c2VjcmV0")
    server.answers["/newAccount"][:0] = answers
    assert "failed" not in order(settings)
    payloads = server.list_payloads("/newAccount")
    assert ["contact" in payload for payload in payloads] == have_details
    assert ["externalAccountBinding" in payload for payload in payloads] == have_details


def test_both_refusals_of_a_look_up_are_reported(server: Script, settings: dict) -> None:
    server.answers["/newAccount"] = [problem(401, "unauthorized"), problem(400, "externalAccountRequired")]
    message = order({**settings, "eab_key_id": "a", "eab_hmac_key": "c2VjcmV0"})["msg"]
    assert "unauthorized" in message and "externalAccountRequired" in message


def test_an_unusable_json_web_key_is_not_quoted(settings: dict, tmp_path: Path) -> None:
    create_csr(tmp_path, "rsa", kind=["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"])
    key = josepy.JWK.load((tmp_path / "rsa.key").read_bytes())
    members = key.to_json()
    path = tmp_path / "private_key.json"
    changes = [{"qi": None}, {"p": members["q"]}, {"n": 5}, {"kty": "oct"}, {"kty": "EC"}, {"kty": []}]
    texts = [json.dumps({**members, **change}) for change in changes]
    for text in [*texts, key.public_key().json_dumps(), '{"body": {}}', key.json_dumps()[:-9]]:
        path.write_text(text)
        with pytest.raises(KeyUnreadable, match=r"use private_key\.json") as raised:
            order({**settings, "account_key": str(path)})
        assert members["q"] not in str(raised.value) and raised.value.__cause__ is None

    path.write_text(json.dumps({**members, "use": "enc"}))
    with pytest.raises(OptionError, match="decryption key"):
        order({**settings, "account_key": str(path)})


def offer_renewal_information(server: Script) -> None:
    server.answers["/dir"][0][1]["renewalInfo"] = f"{server.url}/ari"


def list_replaced(server: Script) -> list[str | None]:
    return [payload.get("replaces") for payload in server.list_payloads("/newOrder")]


@pytest.mark.parametrize(
    ("refusals", "sent"), [([], ["a.b"]), ([problem(409, "alreadyReplaced")], ["a.b", None])], ids=["named", "fallback"]
)
def test_an_order_that_another_key_used_is_repeated_as_a_renewal(
    server: Script, settings: dict, leaf: x509.Certificate, refusals: list[tuple], sent: list
) -> None:
    offer_renewal_information(server)
    orders = order(settings, replaces="a.b")["results"]
    issued = signed_by_openssl(authority(Path(settings["account_key"]).parent / "Root"), orders[0]["request"])
    server.answers["/newOrder"] = [*refusals, (201, {}, {"Location": f"{server.url}/second"})]
    for path, chain in (("/order", leaf.public_bytes(Encoding.PEM)), ("/second", issued.encode())):
        server.answers[path] = [(200, {"status": "valid", "certificate": f"{server.url}{path}/chain"}, {})]
        server.answers[f"{path}/chain"] = [(200, chain, {})]
    server.seen.clear()

    assert run_module("acme_certificates", acme=settings, orders=orders)["results"] == [{"issued": issued}]
    assert list_replaced(server) == sent


def test_a_delay_of_the_fallback_holds_back_only_the_fallback(server: Script, settings: dict) -> None:
    offer_renewal_information(server)
    refusal = problem(409, "alreadyReplaced")
    server.answers["/newOrder"][:0] = [refusal, problem(429, "rateLimited", 3600), refusal]
    assert order(settings, replaces="a.b")["failed"]
    assert order(settings, replaces="a.b")["failed"]
    assert "failed" not in order(settings, replaces="c.d")
    assert list_replaced(server) == ["a.b", None, "a.b", "c.d"]


@pytest.mark.parametrize("replaces", [None, "a.b"])
def test_a_delay_after_the_order_holds_back_renewals_only_after_a_renewal(
    server: Script, settings: dict, replaces: str | None
) -> None:
    offer_renewal_information(server)
    server.answers["/challenge"] = [problem(429, "rateLimited", 3600)]
    assert run_module("acme_certificates", acme=settings, orders=order(settings, replaces=replaces)["results"])[
        "failed"
    ]
    assert ("failed" in order(settings, replaces="c.d")) == bool(replaces)


def test_the_delay_of_an_internal_error_is_obeyed(server: Script, settings: dict, slept: list[float]) -> None:
    server.answers["/newOrder"][:0] = [problem(500, "serverInternal", 60), problem(500, "serverInternal", 3600)]
    first = order(settings)
    assert first["error_class"] == "IssuerUnavailable" and slept == [60]
    assert order(settings) == first and len(server.list_payloads("/newOrder")) == 2


WINDOW = {"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}


def ask_for_window(server: Script, leaf: x509.Certificate, answer: tuple) -> tuple[list, list[messages.Message]]:
    offer_renewal_information(server)
    server.answers[f"/ari/{renewal_information.identify_certificate(leaf)}"] = [answer]
    server.seen.clear()
    der = leaf.public_bytes(Encoding.DER)
    row = {"key": "/a.key", "leaf": der.hex(), "not_after": "2900-01-01T00:00:00Z", "issuer_id": "acme"}
    item = {"acme": {"directory": f"{server.url}/dir", "ca_cert": server.ca_cert}, "issuer_id": "acme"}
    with messages.hold() as advice:
        return renewal_information.add_renewal_times([row], [item], times.now()), advice


@pytest.mark.parametrize(
    ("answer", "obeyed"),
    [
        ((200, WINDOW, {"Retry-After": 21600}), 21600),
        (problem(503, "", 3600), 3600),
        ((200, WINDOW, {"Retry-After": 10**30}), 86400),
        (problem(500, "serverInternal", 10**30), 86400),
    ],
)
def test_renewal_information_is_not_fetched_again_before_its_delay(
    server: Script, leaf: x509.Certificate, monkeypatch: pytest.MonkeyPatch, answer: tuple, obeyed: int
) -> None:
    start = times.now()

    def ask_after(seconds: int) -> tuple[list, list[messages.Message]]:
        monkeypatch.setattr(times, "now", lambda: start + datetime.timedelta(seconds=seconds))
        return ask_for_window(server, leaf, answer)

    rows, warnings = ask_after(0)
    assert rows[0]["renewal_id"] and ("renew_after" in rows[0]) == (answer[0] == 200) == (not warnings)
    assert ask_after(obeyed - 1) == (rows, warnings) and not server.seen
    ask_after(obeyed)
    assert server.seen
    ask_after(-86400)
    assert server.seen, "it was stored while the clock was wrong"


def test_unusable_stored_renewal_information_is_only_a_warning(
    server: Script, leaf: x509.Certificate, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer = (200, WINDOW, {"Retry-After": 21600})
    expected_rows, _warnings = ask_for_window(server, leaf, answer)
    (path,) = (get_state_directory() / "acme-renewals").iterdir()
    path.write_text("{")
    rows, warnings = ask_for_window(server, leaf, answer)
    assert rows == expected_rows and str(path) in warnings[0].cause

    monkeypatch.setenv("XDG_STATE_HOME", str(path))
    rows, warnings = ask_for_window(server, leaf, answer)
    assert rows == expected_rows and warnings[-1].id == "unwritable-acme-state"


@pytest.mark.parametrize(("delay", "sent"), [(1, 3), (60, 2), (3600, 1)])
def test_an_internal_error_with_a_delay_allows_the_order_without_the_replaced_certificate(
    server: Script, settings: dict, delay: int, sent: int
) -> None:
    offer_renewal_information(server)
    server.answers["/newOrder"][:0] = [problem(500, "serverInternal", delay)] * sent
    assert "failed" not in order(settings, replaces="a.b")
    assert list_replaced(server) == [*["a.b"] * sent, None]


def test_links_in_a_problem_are_shown_whole() -> None:
    link = "https://ca.example.com/unpause?jwt=" + "t" * 3000
    document = {"detail": f"{'paused ' * 100}visit {link} soon", "instance": "https://ca.example.com/terms"}
    words = acme_connection.describe_problem(document).split()
    assert link in words and document["instance"] in words and "visit" not in words


@pytest.mark.parametrize(("link", "is_shown"), [("https://ca.example.com/" + "a" * 600, True), ("\x1b[2J", False)])
def test_the_explanation_of_a_window_is_kept(server: Script, leaf: x509.Certificate, link: str, is_shown: bool) -> None:
    answer = (200, {**WINDOW, "explanationURL": link}, {"Retry-After": 21600})
    (row,), _warnings = ask_for_window(server, leaf, answer)
    assert row.get("explanation_url") == (link if is_shown else None)
    assert ask_for_window(server, leaf, answer) == ([row], []) and not server.seen


def ask_for_windows(server: Script, directory: Path, answers: list[tuple]) -> list:
    """Return the advice for one host, which has a certificate for each answer."""
    offer_renewal_information(server)
    issuer = authority(directory / "ca")
    csr = create_csr(directory, "leaf", SAN)
    rows = []
    for number, answer in enumerate(answers):
        leaf = x509.load_pem_x509_certificate(signed_by_openssl(issuer, csr).encode())
        server.answers[f"/ari/{renewal_information.identify_certificate(leaf)}"] = [answer]
        der = leaf.public_bytes(Encoding.DER).hex()
        rows.append({"key": f"/{number}.key", "leaf": der, "not_after": "2900-01-01T00:00:00Z", "issuer_id": "acme"})
    item = {"acme": {"directory": f"{server.url}/dir", "ca_cert": server.ca_cert}, "issuer_id": "acme"}
    return renewal_information.add_renewal_times(rows, [item] * len(rows), times.now())


@pytest.mark.parametrize(
    "failure", [problem(500, "serverInternal", 60), problem(500, "serverInternal", 1), (504, b"Timeout", {})]
)
def test_a_failed_query_hides_no_other_window(server: Script, tmp_path: Path, reported: list, failure: tuple) -> None:
    failed, other = ask_for_windows(server, tmp_path, [failure, (200, WINDOW, {})])
    assert failed["renewal_id"] and "renew_after" not in failed and other["renew_after"]
    assert [message.place for message in reported] == ["/0.key"]


def test_failed_queries_take_a_limited_time(server: Script, tmp_path: Path, reported: list, slept: list) -> None:
    rows = ask_for_windows(server, tmp_path, [(504, b"Timeout", {})] * 6)
    assert sum(slept) == 30 and all(row["renewal_id"] for row in rows)
    assert reported[-1].cause.startswith("/4.key, /5.key: ")


SCHEDULED = {scheduled_run.VARIABLE: {"time_limit": 3600}}


def test_a_job_backs_off_from_a_failed_order(server: Script, settings: dict, monkeypatch: pytest.MonkeyPatch) -> None:
    orders = [{"request": create_csr(Path(settings["account_key"]).parent, "www", SAN)}]
    server.answers["/newOrder"] = [problem(403, "rejectedIdentifier")]

    def is_sent_after(seconds: int) -> bool:
        later = times.now() + datetime.timedelta(seconds=seconds)
        monkeypatch.setattr(times, "now", lambda: later)
        server.seen.clear()
        with scheduled_run.enter(SCHEDULED):
            assert "rejectedIdentifier" in run_module("acme_order", acme=settings, orders=orders)["msg"]
        return bool(server.seen)

    assert is_sent_after(0)
    for hours in (1, 2, 4, 8, 8):
        assert not is_sent_after(hours * 3600 - 1)
        assert is_sent_after(1)
    assert is_sent_after(-86400), "it was stored while the clock was wrong"


def test_a_back_off_delays_only_the_same_order_of_a_job(server: Script, settings: dict, tmp_path: Path) -> None:
    orders, _issued = script_issuance(server, settings)
    same = {"request": orders[0]["request"]}
    server.answers["/challenge"].insert(0, problem(403, "unauthorized"))
    with scheduled_run.enter(SCHEDULED):
        assert run_module("acme_certificates", acme=settings, orders=orders)["failed"]
    server.answers["/order"].insert(0, (200, {"status": "ready", "authorizations": []}, {}))

    def is_sent(item: dict, variables: dict = SCHEDULED, **changes: str) -> bool:
        server.seen.clear()
        with scheduled_run.enter(variables):
            run_module("acme_order", acme={**settings, **changes}, orders=[item])
        return bool(server.list_payloads("/newOrder"))

    assert not is_sent(same)
    assert is_sent(same, variables={})
    assert is_sent({**same, "urgent": True})
    assert is_sent(same, webroot="/srv/www")
    assert is_sent({"request": create_csr(tmp_path, "other", SAN)})

    assert not is_sent(same)
    assert "failed" not in run_module("acme_certificates", acme=settings, orders=orders)
    assert is_sent(same)


@pytest.mark.parametrize("is_unreachable", [False, True])
def test_a_job_backs_off_from_an_unanswered_query(server: Script, leaf: x509.Certificate, is_unreachable: bool) -> None:
    def ask(variables: dict, answer: tuple) -> dict:
        with scheduled_run.enter(variables):
            (row,), _warnings = ask_for_window(server, leaf, answer)
        return row

    directory = server.answers["/dir"]
    if is_unreachable:
        server.answers["/dir"] = [(502, {}, {})]
    ask(SCHEDULED, problem(500, "serverInternal"))
    server.answers["/dir"] = directory

    answer = (200, WINDOW, {})
    assert ask(SCHEDULED, answer)["renewal_id"] and not server.seen
    assert ask({}, answer)["renew_after"]
    assert ask(SCHEDULED, answer)["renew_after"]
