# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A delivery has all certificates and chains, returns banned keys only on purpose, and survives a bad export."""

from __future__ import annotations

import datetime
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from key_files.exporting import PASSWORD, Host, openssl, read_pkcs12
from plays import problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.export import export_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.export.export_sources import SourceKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import further_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import role_keys, stray_secrets
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import delivered_certificates, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_export


class Station:
    """A host on which Dora's key ``mail`` is archived, with a certificate from the CA ``old``."""

    def __init__(self, scene: story.Scene) -> None:
        self.scene = scene
        self.machine = scene.machine("station")
        self.files = Host(self.machine.folder)
        self.folder = self.machine.folder
        self.key_id = scene.generate(self.machine)
        self.certify("old")
        self.archive()

    def certify(self, ca: str) -> None:
        """Replace the CA with one of the same name, and have it certify the key."""
        self.files.pair(ca, "ec", "keyCertSign", subject="CA")
        request = {"path": str(self.folder / "mail.csr"), "subject": f"CN=Dora {ca}"}
        item = {"key": str(self.folder / "mail.key"), "usage": "key_agreement", "request": request}
        self.archive()
        authority = {"key": str(self.folder / f"{ca}.key"), "certificate": str(self.folder / f"{ca}.pem"), "days": 5}
        options = {"recovery_groups": self.scene.groups(), "key_owner": "dora", "issuer": {"authority": authority}}
        self.machine.run("provision", keys=[{**item, "algorithm": "ec-p256"}], **options)

    def archive(self) -> None:
        self.scene.archive(self.machine, key_owner="dora")

    def drop_chain(self) -> None:
        (self.folder / "mail.pem").write_bytes(openssl("x509", "-in", self.folder / "mail.pem"))

    def item(self, name: str = "mail", dest: str = "a.p12", **options: object) -> dict:
        key = {"key": str(self.folder / f"{name}.key"), "certificate": str(self.folder / f"{name}.pem")}
        return {
            "dest": str(self.files.out / dest),
            "profile": "windows",
            "password": PASSWORD,
            "keys": [key],
            **options,
        }

    def export(self, *items: dict, **options: object) -> dict:
        return self.machine.run("key_export", exports=list(items), **{"key_owner": "dora", **options})

    def count_certificates(self) -> int:
        return read_pkcs12(self.files.out / "a.p12", PASSWORD)[1]

    def open_vault(self):
        return open_vault({"path": str(self.machine.vault_path)})


@pytest.fixture
def station(scene: story.Scene) -> Station:
    return Station(scene)


def test_the_vault_adds_old_certificates_and_the_chain_of_a_replaced_ca(station: Station) -> None:
    station.certify("new")
    station.drop_chain()
    result = station.export(station.item())
    assert (station.count_certificates(), result["results"][0]["certificates"]) == (4, 4)
    assert not [warning for warning in result["warnings"] if "lacks" in warning]
    first = openssl("pkcs12", "-in", station.files.out / "a.p12", "-passin", f"pass:{PASSWORD}", "-nokeys")
    assert b"Dora new" in openssl("x509", "-noout", "-subject", stdin=first)
    assert not station.export(station.item())["changed"]


def test_an_issuer_that_another_key_of_the_file_brings_is_not_missed(station: Station) -> None:
    station.drop_chain()
    station.scene.generate(station.machine, "other.key")
    station.scene.archive(station.machine, "other.key", key_owner="dora")
    folder = station.folder
    issuer = ["-CA", folder / "old.pem", "-CAkey", folder / "old.key"]
    request = ["-key", folder / "other.key", "-subj", "/CN=other", "-config", "/dev/null"]
    openssl("req", *request, *issuer, "-addext", "keyUsage=keyAgreement", "-out", folder / "other.pem")
    item = station.item()
    item["keys"].append({**station.item("other")["keys"][0], "chain": [str(folder / "old.pem")]})
    warnings = station.export(item, vault=None)["warnings"]
    assert station.count_certificates() == 3
    assert not [warning for warning in warnings if "lacks the certificate" in warning]


def test_an_unknown_issuer_is_named(station: Station) -> None:
    station.drop_chain()
    station.files.pair("other", "ec", "keyCertSign", subject="CA")
    item = station.item()
    item["keys"][0]["chain"] = [str(station.folder / "other.pem")]
    warnings = station.export(item, vault=None)["warnings"]
    assert [warning for warning in warnings if "lacks the certificate of the CA" in warning and "Dora old" in warning]


def test_an_export_teaches_the_vault_a_chain(station: Station) -> None:
    station.files.pair("third", "ec", "keyCertSign")
    station.files.pair("ben", "ec", "keyAgreement", ca="third")
    station.scene.archive(station.machine, "ben.key", item={"usage": "key_agreement"})
    item = station.item("ben")
    item["keys"][0].update(usage="key_agreement", chain=[str(station.folder / "third.pem")])
    station.export(item)
    key_id = station.files.key_id("ben")
    with station.open_vault() as vault:
        assert delivered_certificates.find(vault, [key_id])[key_id] == list(map(station.files.pem, ("ben", "third")))


@pytest.mark.parametrize(("host", "usage"), [("station", "digitalSignature"), ("another", "keyAgreement")])
def test_a_refused_or_foreign_certificate_is_not_delivered(station: Station, host: str, usage: str) -> None:
    request = ("req", "-x509", "-new", "-key", station.folder / "mail.key", "-subj", "/CN=x", "-outform", "DER")
    der = openssl(*request, "-addext", f"keyUsage={usage}", "-addext", "basicConstraints=CA:FALSE")
    with station.open_vault() as vault:
        key_notes.add_certificates(vault, [key_notes.parse_certificate(host, der)])
        found = delivered_certificates.find(vault, [station.key_id])[station.key_id]
    assert len(found) == 2
    assert pem.write("CERTIFICATE", der).decode() not in found


def test_a_file_that_cannot_get_its_chain_is_kept_and_fails_the_run(
    station: Station, monkeypatch: pytest.MonkeyPatch
) -> None:
    station.drop_chain()
    station.files.pair("card", "ec", "keyAgreement")
    item = station.item(encrypt_to={"certificate": station.files.pem("card")})
    station.export(item, vault=None)
    later = times.now() + datetime.timedelta(days=30)
    monkeypatch.setattr(export_options, "times", SimpleNamespace(now=lambda: later))
    actions = []
    run = problem_ends.call(lambda: actions.append(station.export(item)["results"][0]["action"]))

    def renew_recipient(_problem: object) -> None:
        card = station.folder / "card"
        openssl("x509", "-in", f"{card}.pem", "-key", f"{card}.key", "-days", "90", "-out", f"{card}.pem")
        item["encrypt_to"] = {"certificate": station.files.pem("card")}

    problem_ends.check("export-not-completed", run, "certificate", renew_recipient)
    assert actions == ["kept", "kept", "kept", "replaced"]


def test_an_invalid_item_hides_the_requested_addresses_and_fails_the_run() -> None:
    variables = {role_keys.VARIABLE: ["mail.key"]}
    task = SimpleNamespace(list_declared_keys=partial(role_keys.list_items, Templar(DataLoader()), variables))
    run = problem_ends.call(lambda: key_export._read_requested_addresses(task))

    def correct_item(_problem: object) -> None:
        variables[role_keys.VARIABLE] = [{"key": "mail.key"}]

    problem_ends.check("export-addresses-not-checked", run, "Correct that item", correct_item)


def test_a_banned_key_goes_only_to_its_owner_and_only_on_purpose(station: Station) -> None:
    with station.open_vault() as vault:
        vault.create({paths.ban(station.key_id): b"lost"})
    with pytest.raises(errors.BannedRefused, match="allow_banned: true"):
        station.export(station.item())
    with pytest.raises(errors.BannedRefused, match="only to dora"):
        station.export(station.item(allow_banned=True), key_owner="ben")
    assert not list(station.files.out.iterdir())
    assert station.export(station.item(allow_banned=True))["changed"]
    with station.open_vault() as vault:
        assert standing.find_banned(vault, [station.key_id])


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({"password": "short"}, errors.OptionError),
        ({"dest": "/proc/none/b.p12"}, errors.FileError),
        ({"keys": [{"key": "/proc/none/b.key"}]}, errors.KeyNotFound),
        ({"password": None, "password_to": {"certificate": "x", "post_quantum_certificate": "x"}}, errors.KeyopsError),
    ],
)
def test_a_bad_export_holds_back_no_other(station: Station, change: dict, error: type[Exception]) -> None:
    bad = {**station.item(dest="b.p12"), **change}
    with pytest.raises(error) as caught:
        station.export(bad, station.item())
    result = caught.value.result
    assert bad["dest"] in result["msg"]
    assert result["_finished"] == [row["dest"] for row in result["results"]] == [station.item()["dest"]]
    assert result["_needed_keys"] == [bad["keys"][0]["key"]]
    assert station.count_certificates() == 2


def test_a_key_stays_if_only_that_of_a_failed_export_opens_its_file(station: Station) -> None:
    station.files.pair("ben", "ec", "keyAgreement")
    bad = station.item("ben", dest="/proc/none/b.p12")
    bad["keys"][0]["usage"] = "key_agreement"
    with pytest.raises(errors.FileError) as caught:
        station.export(bad, station.item(encrypt_to={"certificate": station.files.pem("ben")}))
    assert str(station.folder / "mail.key") in caught.value.result["_needed_keys"]


def test_all_errors_are_named_if_no_export_succeeds(station: Station) -> None:
    with pytest.raises(errors.OptionError, match=r"a\.p12: password.*b\.p12: keys"):
        station.export(station.item(password="short"), station.item(dest="b.p12", keys=[]))


def test_a_password_in_the_collection_encrypts_no_export(station: Station, monkeypatch: pytest.MonkeyPatch) -> None:
    playbooks = station.folder / "playbooks"
    playbooks.mkdir()
    monkeypatch.setattr(stray_secrets, "_PLAYBOOKS", playbooks)
    (playbooks / "alice").write_text(f"{PASSWORD} salt=abc\n")
    with pytest.raises(errors.WrongPassphrase, match=r"playbooks/alice, which an upgrade deletes") as caught:
        station.export(station.item(password=PASSWORD))
    assert PASSWORD not in str(caught.value)

    (playbooks / "alice").rename(station.folder / "alice")
    assert station.export(station.item(password=PASSWORD))["changed"]


def test_a_card_with_one_certificate_for_each_key_names_the_others(tmp_path: Path) -> None:
    files = Host(tmp_path)
    files.pair("old", "ec", "keyAgreement", subject="Dora Old")
    der = openssl("x509", "-in", tmp_path / "old.pem", "-outform", "DER")
    card = SimpleNamespace(objects=[], capabilities=SimpleNamespace(can_copy=False, relabelling="in_place"))
    source = SourceKey({}, None, None, other_certificates=(der,))
    completion = further_certificates.complete(card, source, "mail", "01", check_mode=False)
    (message,) = completion.list_messages("the card")
    assert not completion.changed
    assert "cannot hold the certificate CN=Dora Old" in message.cause
