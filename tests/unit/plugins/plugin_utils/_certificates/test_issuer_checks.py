# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the controller finds out about an issuer without ordering, and the renewal of a file CA's CRL."""

from __future__ import annotations

import datetime
import multiprocessing
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from issuers import authorities
from issuers.authorities import CaFiles, authority, verify_with_openssl
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FileMissing,
    KeyNotFound,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    PolicyRefused,
    StateError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.ca_records import Records
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.acme_order import OrderItem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import due_dates, issuing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import (
    CheckContext,
    CrlContext,
    IssuerContext,
    IssuerStatus,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.task_files import check_task_file

CRL_URL = "http://pki.example.com/ca.crl"
POLICY = {"all_usages": {"certificate_max_validity": "90d"}}


@pytest.fixture(name="ca")
def _ca(tmp_path: Path) -> CaFiles:
    return authority(tmp_path / "ca", days=900)


def build_issuer(ca: CaFiles, **settings: object) -> dict:
    return {"authority": {"key": str(ca.key), "certificate": str(ca.certificate), **settings}}


def check(issuer: dict, policy: object = None, decrypt: bool = True) -> None:
    check_issuer(issuer, "authentication", policy, "/", decrypt=decrypt)


def check_issuer(issuer: dict, usage: str | None, policy: object, playbook_dir: str, decrypt: bool = True) -> None:
    registry.load(issuer).check(CheckContext(usage, policy, playbook_dir, decrypt))


def inspect_issuer(issuer: dict, playbook_dir: str, now: datetime.datetime) -> IssuerStatus:
    return registry.load(issuer).inspect(playbook_dir, now)


def renew_crl(issuer: dict, playbook_dir: str, check_mode: bool) -> list[str]:
    return registry.load(issuer).renew_crl(CrlContext(None, playbook_dir, check_mode))


def order(ca: CaFiles, issuer: dict) -> issuing.IssuerReply:
    csr = authorities.create_csr(ca.folder.parent, "web", "keyUsage=critical,digitalSignature")
    context = IssuerContext(None, "/", pytest.fail)
    return issuing.submit(issuer, [OrderItem(request=csr, replaces=None)], context)[0]


def shift_clock(monkeypatch: pytest.MonkeyPatch, days: float) -> None:
    shifted = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=days)
    monkeypatch.setattr(times, "now", lambda: shifted)


def encrypt_key(ca: CaFiles) -> None:
    ca.key.write_bytes(host_side.openssl("pkey", "-in", ca.key, "-aes256", "-passout", "pass:correct horse"))


def replace_key(ca: CaFiles) -> None:
    host_side.openssl("genpkey", *authorities.EC, "-out", ca.key)


def replace_by_leaf(ca: CaFiles) -> None:
    leaf = authority(ca.folder.parent / "leaf", basicConstraints="CA:FALSE")
    shutil.copy(leaf.certificate, ca.certificate)


@pytest.mark.parametrize(
    ("damage", "settings", "error_class"),
    [
        (lambda ca: ca.key.unlink(), {}, KeyNotFound),
        (lambda ca: ca.key.write_text("no key"), {}, KeyUnreadable),
        (encrypt_key, {}, WrongPassphrase),
        (encrypt_key, {"key_passphrase": "battery staple"}, WrongPassphrase),
        (replace_key, {}, OptionError),
        (lambda ca: ca.certificate.unlink(), {}, FileMissing),
        (lambda ca: ca.certificate.write_text("no certificate"), {}, OptionError),
        (replace_by_leaf, {}, OptionError),
        (lambda ca: (ca.folder / "ca-records").touch(), {"crl_url": CRL_URL}, FileError),
        (None, {"key_pin": "123456"}, OptionError),
        (None, {"days": 0}, OptionError),
        (None, {"crl_days": 0}, OptionError),
        (None, {"crl_url": "pki.example.com"}, OptionError),
    ],
)
def test_the_check_fails_like_the_order(
    ca: CaFiles, damage: Callable[[CaFiles], object] | None, settings: dict, error_class: type[KeyopsError]
) -> None:
    if damage:
        damage(ca)
    issuer = build_issuer(ca, **settings)
    with pytest.raises(error_class, match="the CA with the key") as raised:
        check(issuer)
    reply = order(ca, issuer)
    assert reply.error_class == raised.type.__name__
    assert reply.error.startswith(raised.value.cause)
    assert "battery staple" not in str(raised.value)


def test_an_expired_ca_is_refused(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    shift_clock(monkeypatch, 901)
    with pytest.raises(OptionError, match="expired"):
        check(build_issuer(ca))


def test_a_working_ca_is_neither_changed_nor_fully_validated(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_file, "validate_and_load", pytest.fail)
    encrypt_key(ca)
    issuer = build_issuer(ca, key_passphrase="correct horse", certificate="ca.pem", crl_url=CRL_URL)
    check_issuer(issuer, None, None, str(ca.folder))
    assert sorted(path.name for path in ca.folder.iterdir()) == ["ca.key", "ca.pem"]

    monkeypatch.setattr(key_file, "load", pytest.fail)
    check(build_issuer(ca, key_passphrase="correct horse"), decrypt=False)
    check(build_issuer(ca, key="pkcs11:token=ca;object=ca?module-path=/no/library.so"))


def test_unwritable_default_records_are_no_error(ca: CaFiles) -> None:
    (ca.folder / "ca-records").touch()
    check(build_issuer(ca))


def test_a_ca_on_a_host_that_the_inventory_lacks_causes_a_warning() -> None:
    settings = {"key": "/srv/ca.key", "certificate": "/srv/ca.pem"}
    for host, warning_count in (("ca1", 0), ("localhost", 0), ("ca2", 1)):
        issuer = {"authority": {**settings, "host": host}}
        check(issuer)
        assert len(registry.load(issuer).check_host(["ca1"])) == warning_count


def test_the_policy_limits_days(ca: CaFiles, tmp_path: Path) -> None:
    for issuer in (build_issuer(ca), build_issuer(ca, days=91), build_issuer(ca, host="ca1")):
        with pytest.raises(PolicyRefused, match=r"issuer\.authority\.days"):
            check(issuer, POLICY)
    check(build_issuer(ca, days=90), POLICY)
    check(build_issuer(ca), {"all_usages": {"certificate_max_validity": {"value": "90d", "enforce": False}}})
    # These two shorten the certificate themselves.
    check(build_issuer(authority(tmp_path / "short", days=60)), POLICY)
    check({"pki": {"role": "tls", "days": 365}}, POLICY)


@pytest.mark.parametrize(
    "content",
    [
        "",
        "---\n# nothing\n",
        "- debug: {msg: !unsafe '{{'}\n  vars:\n    secret: !vault |\n      $ANSIBLE_VAULT;1.1;AES256\n      6162\n",
        "$ANSIBLE_VAULT;1.1;AES256\n6162\n",
        '[{"debug": {"msg": "\\ud83d\\ude00"}}]',
    ],
)
def test_task_files_that_ansible_loads(tmp_path: Path, content: str) -> None:
    (tmp_path / "tasks.yml").write_text(content)
    check({"tasks": str(tmp_path / "tasks.yml")})


@pytest.mark.parametrize("content", [None, "debug: {msg: hunter2}", "- hunter2", "- debug: {msg: 'hunter2}\n"])
def test_task_files_that_ansible_refuses(tmp_path: Path, content: str | None) -> None:
    path = tmp_path / "tasks.yml"
    if content is not None:
        path.write_text(content)
    acme = {"directory": "https://acme.example.com/", "account_key": "/account.key", "dns_tasks": str(path)}
    for issuer, option in (({"tasks": str(path)}, "issuer.tasks"), ({"acme": acme}, "issuer.acme.dns_tasks")):
        with pytest.raises(OptionError, match=option) as raised:
            check(issuer)
        assert "hunter2" not in str(raised.value)
    check_task_file("tasks.yml", "keyops_rotation_notify")


def test_the_acme_account_key_must_be_usable(tmp_path: Path) -> None:
    key = tmp_path / "account.key"
    acme = {"directory": "https://acme.example.com/", "account_key": str(key), "webroot": "/var/www"}
    with pytest.raises(KeyNotFound, match="account_key"):
        check({"acme": acme})
    host_side.openssl("genpkey", "-algorithm", "ed25519", "-out", key)
    with pytest.raises(OptionError, match="unsupported"):
        check({"acme": acme})
    host_side.openssl("genpkey", *authorities.EC, "-out", key)
    check({"acme": acme})
    with pytest.raises(OptionError, match="both or neither"):
        check({"acme": {**acme, "eab_key_id": "id"}})


def test_the_expiry_of_the_chain_is_announced_months_ahead(ca: CaFiles, tmp_path: Path) -> None:
    issuer = build_issuer(authority(tmp_path / "issuing", above=ca, days=3000), days=47)
    not_after = inspect_issuer(build_issuer(ca), "/", times.now()).not_after
    assert not_after is not None
    assert inspect_issuer(issuer, "/", not_after - datetime.timedelta(days=47 + 91)) == IssuerStatus(not_after)
    for days_left, text in ((47 + 89, "CN=ca expires at"), (-1, "CN=ca expired at")):
        (warning,) = inspect_issuer(issuer, "/", not_after - datetime.timedelta(days=days_left)).advice
        assert text in warning.cause


def test_an_unknown_expiry_raises_nothing(ca: CaFiles) -> None:
    for issuer in ({"tasks": "/tasks.yml"}, build_issuer(ca, host="ca1")):
        assert inspect_issuer(issuer, "/", times.now()) == IssuerStatus()
    ca.certificate.unlink()
    status = inspect_issuer(build_issuer(ca), "/", times.now())
    assert status.not_after is None and status.advice
    assert renew_crl(build_issuer(ca), "/", False) == []
    with pytest.raises(FileMissing):
        renew_crl(build_issuer(ca, crl_url=CRL_URL), "/", False)


def test_an_expired_crl_is_renewed(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    issuer = build_issuer(ca, crl_url=CRL_URL)
    certificate = order(ca, issuer).issued
    (crl,) = ca.folder.glob("ca-records/*/crl.pem")
    shift_clock(monkeypatch, 45)
    options = ("-crl_check", "-CRLfile", str(crl), "-attime", str(int(times.now().timestamp())))
    assert renew_crl(issuer, "/", True) == [str(crl)]
    assert "CRL has expired" in verify_with_openssl(ca.certificate, certificate, *options)
    assert renew_crl(issuer, "/", False) == [str(crl)]
    assert "OK" in verify_with_openssl(ca.certificate, certificate, *options)

    for path in (crl, crl.with_suffix(".der")):
        path.unlink()
        assert renew_crl(build_issuer(ca), "/", False) == [str(crl)]
        assert path.exists()


@pytest.mark.parametrize("days", [1, 9, 30, 365])
def test_a_crl_is_due_no_later_than_a_certificate(ca: CaFiles, monkeypatch: pytest.MonkeyPatch, days: int) -> None:
    issuer = build_issuer(ca, crl_days=days)
    order(ca, issuer)
    now = times.now()
    due_time = due_dates.compute_due_time(now, now + datetime.timedelta(days=days), datetime.timedelta.max)
    monkeypatch.setattr(times, "now", lambda: due_time)
    assert renew_crl(issuer, "/", False)


def test_only_a_due_crl_needs_the_key_and_the_records(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    issuer = build_issuer(ca)
    order(ca, issuer)
    ca.key.unlink()
    with monkeypatch.context() as patch:
        for method in ("locked", "read_revocations", "is_in_use"):
            patch.setattr(Records, method, pytest.fail)
        assert renew_crl(issuer, "/", False) == []
    shift_clock(monkeypatch, 11)
    with pytest.raises(KeyNotFound, match="cannot renew its CRL"):
        renew_crl(issuer, "/", False)


def test_relative_records_get_no_first_crl(
    ca: CaFiles, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reported: list[messages.Message]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert order(ca, build_issuer(ca, records="records")).issued
    assert [message.id for message in reported] == ["relative-records-path", "relative-ca-records", "new-ca-records"]
    with pytest.raises(StateError, match="absolute path"):
        renew_crl(build_issuer(ca, records="records"), "/", False)
    assert not list(tmp_path.glob("records/*/crl.pem"))

    assert renew_crl(build_issuer(ca, records=str(tmp_path / "records")), "/", False)
    shift_clock(monkeypatch, 11)
    assert renew_crl(build_issuer(ca, records="records"), "/", False), "an existing CRL must not expire"


def test_an_unused_ca_gets_no_records(ca: CaFiles, reported: list[messages.Message]) -> None:
    context = CrlContext(None, "/", False)
    assert registry.load(build_issuer(ca, crl_url=CRL_URL)).renew_crl(context) == []
    assert not (ca.folder / "ca-records").exists()
    assert "so its CRL is not renewed" in reported[0].cause


def test_one_of_many_workers_signs(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    issuer = build_issuer(ca)
    order(ca, issuer)
    shift_clock(monkeypatch, 11)
    with multiprocessing.get_context("fork").Pool(6) as pool:
        paths = pool.starmap(renew_crl, [(issuer, "/", False)] * 6)
    assert paths.count([]) == 5


def test_which_cas_need_a_task(ca: CaFiles) -> None:
    assert registry.load(build_issuer(ca, host="ca1")).needs_crl_task()
    assert registry.load(build_issuer(ca, key="pkcs11:object=ca")).needs_crl_task()
    assert not registry.load(build_issuer(ca)).needs_crl_task()
    assert not registry.load({"tasks": "/tasks.yml"}).needs_crl_task()
