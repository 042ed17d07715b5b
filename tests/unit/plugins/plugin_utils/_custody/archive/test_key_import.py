# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An old archive of PKCS#12 files moves into the vault, and every key is accounted for."""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from key_files import old_archive
from key_files.old_archive import DUAL_USE, ENCRYPTS, SIGNS, certify, generate_key
from key_files.silent_certificates import issue_silent
from plays import host_side, problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import (
    export_profiles,
    pkcs12_mac,
    pkcs12_write,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der, file, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_import as flow
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_import


@dataclass
class Office:
    scene: story.Scene
    host: story.Machine
    archive: old_archive.Archive
    accepted: list[messages.Accepted] = field(default_factory=list)

    @property
    def report(self) -> Path:
        return self.host.folder / "report.csv"

    def accept(self, *names: str) -> None:
        """Accept that these files do not open."""
        for name in names:
            place = str(self.archive.directory / name)
            self.accepted.append({"id": "import-file-does-not-open", "place": place, "key_id": ""})

    def run(self, **options: object) -> dict:
        paths = {
            "path": str(self.archive.directory),
            "list": str(self.archive.write_list()),
            "report": str(self.report),
        }
        with messages.collect(self.accepted) as collector:
            self.reported = collector.reported
            return self.host.run("key_import", recovery_groups=self.scene.groups(), **{**paths, **options})

    def column(self, *names: str) -> list:
        rows = [tuple(row[name] for name in names) for row in old_archive.read_report(self.report)]
        return rows if names[1:] else [row[0] for row in rows]

    def owners(self) -> dict[str, str]:
        """By key ID, as the vault's newest records have them."""
        with open_vault({"path": str(self.scene.vault_path)}, True) as vault:
            assert location_notes.derive_from_records(vault) == {}
            return {record.key_id: record.key_owner for record in records.iterate_all_valid(vault)}

    def add(self, name: str, *options: str, bits: tuple = ENCRYPTS, **row: str) -> old_archive.Key:
        key = generate_key()
        self.archive.add(name, key, certify(key, bits), *options, **{"owner": "anna", **row})
        return key

    def add_written(self, name: str, *pairs: tuple[bytes, bytes | None]) -> None:
        """A file with the bytes of these keys, which openssl would change, and their certificates."""
        entries = [
            pkcs12_write.Entry(
                PrivateKey(key, file.read_facts(key)),
                certificate and pem.read_contents(certificate, pem.CERTIFICATE)[0],
                "a",
            )
            for key, certificate in pairs
        ]
        content = pkcs12_write.write(
            entries, [], "secret", export_profiles.PROFILES["windows"], pkcs12_mac.Mac("hmac", "sha256", 2000)
        )
        (self.archive.directory / name).write_bytes(content)
        self.archive.rows.append([name, "anna", "secret"])


@pytest.fixture
def office(scene: story.Scene) -> Office:
    host = scene.machine("office")
    (host.folder / "old").mkdir()
    return Office(scene, host, old_archive.Archive(host.folder / "old"))


def test_every_file_is_accounted_for_in_batches_and_processes(office: Office, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_import, "BATCH", 8)
    monkeypatch.setattr(flow, "_AT_ONCE", 2)
    expected = old_archive.fill_archive(office.archive, 10)
    office.accept(office.archive.rows[-1][0])
    before = {path: path.read_bytes() for path in office.archive.directory.iterdir()}
    replies = []
    office.host.on_reply = lambda _step, *reply: replies.append(reply) or reply

    predicted = office.run(check_mode=True)
    assert not (office.report.exists() or office.scene.vault_path.exists() or (office.host.folder / "state").exists())
    result = office.run()
    assert predicted["changed"] and predicted["counts"] == result["counts"]
    counts = {name: count for name, count in result["counts"].items() if count}
    assert counts == {"files": 20, "owners": 10, "new": 17, "archived": 17, "dual_use": 2, "accepted": 1}
    assert "failed" not in result
    old_archive.check_report(office.report, expected)
    assert office.owners() == {key.key_id: key.owner for key in expected.values() if key.state == "archived"}

    report, office.host.calls = office.report.read_bytes(), []
    assert not office.run()["changed"] and office.host.calls == ["plan", "facts", "facts", "facts"]
    assert office.report.read_bytes() == report
    assert before == {path: path.read_bytes() for path in office.archive.directory.iterdir()}
    assert not any(row[2] in json.dumps([replies, result]) for row in office.archive.rows)


@pytest.mark.parametrize("where", ["with the key", "alone in PKCS#12", "in a PEM file", "in clear, wrong password"])
def test_a_certificate_anywhere_in_the_archive_refuses_the_key(
    office: Office, where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(key_import, "BATCH", 1)
    key, other = office.add("first.pfx"), office.add("other.pfx")
    signing = certify(key, SIGNS)
    if where == "in a PEM file":
        (office.archive.directory / "deep").mkdir()
        (office.archive.directory / "deep/last.cer").write_bytes(signing)
    elif where == "in clear, wrong password":
        office.archive.add("deep/last.pfx", key, signing, "-certpbe", "NONE")
        office.archive.rows[-1][2] = "wrong"
        office.accept("deep/last.pfx")
    else:
        office.archive.add("deep/last.pfx", key if where == "with the key" else None, signing)
    assert office.run()["counts"]["dual_use"] == 1
    assert office.column("state", "error_class")[0] == ("dual-use", "SigningCertificateRefused")
    assert list(office.owners()) == [other.key_id]


@pytest.mark.parametrize("check_mode", [False, True])
def test_nothing_is_archived_until_every_listed_file_opens(office: Office, check_mode: bool) -> None:
    key, other = office.add("first.pfx"), office.add("other.pfx")
    office.archive.add("second.pfx", key, certify(key, SIGNS), password="right")
    office.archive.rows[2][2] = "wrong"
    with pytest.raises(errors.EvidenceNotReadable, match=r"id: import-file-does-not-open, place: \S+/second.pfx"):
        office.run(check_mode=check_mode)
    assert office.host.calls == ["plan"]

    office.archive.rows[2][2] = "right"
    assert "failed" not in office.run()
    assert list(office.owners()) == [other.key_id]


def test_an_accepted_file_that_is_decrypted_later_raises_the_alarm(office: Office) -> None:
    key = office.add("first.pfx")
    office.archive.add("second.pfx", key, certify(key, DUAL_USE), password="right")
    office.archive.rows[1][2] = "wrong"
    office.accept("second.pfx")
    assert "failed" not in office.run()
    assert office.column("state", "error_class") == [("archived", ""), ("accepted", "WrongPassphrase")]
    office.archive.rows[1][2] = "right"
    result = office.run()
    assert result["failed"] and result["counts"]["alarm"] == 1 and office.column("state") == ["alarm", "alarm"]
    assert office.host.run("lifecycle_log_info")["events"][-1]["outcome"] == "alarm"


def test_every_key_of_a_file_is_taken_and_marks_count_in_every_copy(office: Office) -> None:
    keys = [generate_key() for _number in range(5)]
    marked = [old_archive.add_key_usage_attribute(key, bits) for key, bits in zip(keys, ("10", "90", "90", "90", "80"))]
    certificates = [certify(keys[0]), certify(keys[1]), None, certify(keys[3], DUAL_USE), certify(keys[4])]
    office.add_written("all.pfx", *zip(marked, certificates))
    office.archive.add("copy.pfx", keys[4], certificates[4], owner="anna")
    assert "failed" not in office.run()
    assert office.column("error_class") == [
        *("", "", "UnknownUsageRefused", "SigningCertificateRefused", "SigningUsageRefused", "SigningUsageRefused")
    ]
    assert set(office.owners()) == {keys[0].key_id, keys[1].key_id}


def test_several_keys_with_certificates_under_rc2(office: Office, tmp_path: Path) -> None:
    """As Java 8 wrote its keystores."""
    keys = [office.add(f"{number}.p12", "-name", f"key{number}", password="secret") for number in range(2)]
    for number in range(2):
        source = (office.archive.directory / f"{number}.p12").rename(tmp_path / "source.p12")
        stores = ("-srckeystore", source, "-destkeystore", office.archive.directory / "java.p12")
        passwords = ("-srcstorepass", "secret", "-deststorepass", "secret")
        command = ["keytool", "-J-Dkeystore.pkcs12.legacy", "-importkeystore", *stores, *passwords]
        subprocess.run(command, check=True, capture_output=True)
    office.archive.rows = [["java.p12", "anna", "secret"]]
    office.run()
    assert set(office.owners()) == {key.key_id for key in keys}


def test_owners(office: Office) -> None:
    upn = x509.OtherName(x509.ObjectIdentifier("1.3.6.1.4.1.311.20.2.3"), der.write(0x0C, b"Ben@corp.example"))
    keys = [generate_key() for _number in range(7)]
    office.archive.add("0.pfx", keys[0], certify(keys[0], ENCRYPTS, upn, x509.RFC822Name("Anna@Example.com")))
    office.archive.add("1.pfx", keys[1], certify(keys[1], ENCRYPTS, upn))
    office.archive.add("2.pfx", keys[2], certify(keys[2], subject="1.2.840.113549.1.9.1=cleo@example.com"))
    office.archive.add("3.pfx", keys[3], certify(keys[3], ENCRYPTS, upn), owner="ANNA@example.com")
    office.archive.add("4.pfx", keys[4], certify(keys[4]))
    for name in ("dora", "emil"):
        office.archive.add(f"5-{name}.pfx", keys[5], certify(keys[5]), owner=name)
        office.archive.add(f"6-{name}.pfx", keys[6], certify(keys[6], ENCRYPTS, x509.RFC822Name(f"{name}@example.com")))
    with pytest.raises(errors.OptionError, match="in the lines 2 and 5"):
        office.run()
    office.accepted.append({"id": "import-owner-spellings", "place": str(office.archive.write_list()), "key_id": ""})
    result = office.run()
    owners = ["anna@example.com", "ben@corp.example", "cleo@example.com", "ANNA@example.com"]
    assert office.owners() == {key.key_id: owner for key, owner in zip(keys, owners)}
    assert office.column("state", "error_class")[4:] == [("failed", "OptionError")] * 5
    assert result["counts"]["failed"] == 3
    office.accepted.clear()
    office.archive.rows[3][1] = "anna@example.com"
    assert office.run()["counts"]["new"] == 1 and office.owners()[keys[3].key_id] == "anna@example.com"


def test_a_spreadsheet_error_owns_no_key_and_blocks_no_other(office: Office) -> None:
    office.add("a.pfx", owner="#N/A")
    key = office.add("b.pfx", owner="Berg, Ben <Ben@example.com>")
    assert office.run()["failed"]
    assert office.column("state", "owner") == [("failed", ""), ("archived", "ben@example.com")]
    assert office.owners() == {key.key_id: "ben@example.com"}


def test_accepted_files_and_failed_keys_block_nothing_else(office: Office) -> None:
    directory, good = office.archive.directory, office.add("good.pfx")
    (directory / "cut.pfx").write_bytes((directory / "good.pfx").read_bytes()[:900])
    (directory / "key.pem").write_bytes(generate_key().pem)
    (directory / "notes.txt").write_text("of 2015")
    office.archive.rows += [[name, "anna", "secret"] for name in ("cut.pfx", "key.pem", "gone.pfx", "../old.csv")]
    office.add("other.pkcs12")
    tiny = host_side.openssl("genrsa", "512")
    tiny_key = old_archive.Key(tiny, host_side.openssl("pkey", "-pubout", "-outform", "DER", stdin=tiny))
    office.archive.add("tiny.pfx", tiny_key, certify(tiny_key), owner="anna")
    agent = office.scene.agents[0].folder
    own = old_archive.Key((agent / "encryption.key").read_bytes(), b"")
    office.archive.add("agent.pfx", own, (agent / "encryption.pem").read_bytes(), owner="agent")
    office.add("signs.pfx", bits=SIGNS)
    office.archive.add("bare.pfx", generate_key(), b"")
    with pytest.raises(errors.EvidenceNotReadable, match="5 listed file"):
        office.run()
    office.accept("cut.pfx", "key.pem", "gone.pfx", "other.pkcs12", f"{office.archive.write_list()}:6")
    assert office.run()["counts"]["failed"] == 2
    assert office.column("file", "state", "error_class")[1:] == [
        *((name, "accepted", "KeyUnreadable") for name in ("cut.pfx", "key.pem")),
        *((name, "accepted", "FileMissing") for name in ("gone.pfx", "")),
        ("other.pkcs12", "accepted", "KeyUnreadable"),
        ("tiny.pfx", "failed", "KeyUnreadable"),
        ("agent.pfx", "failed", "RecoveryGroupError"),
        ("signs.pfx", "signing", "SigningCertificateRefused"),
        ("bare.pfx", "refused", "UnknownUsageRefused"),
        ("notes.txt", "skipped", ""),
    ]
    assert list(office.owners()) == [good.key_id]


def test_names_as_windows_and_macos_write_them(office: Office) -> None:
    names = {
        "Anna/2015.PFX": "anna\\2015.pfx",
        "ben/2015.pfx": "C:\\Export\\ben\\2015.pfx",
        "Mu\u0308ller.pfx": "./M\u00fcller.pfx",
        "cleo.pfx": str(office.archive.directory / "cleo.pfx"),
    }
    for name, cell in names.items():
        office.add(name)
        office.archive.rows[-1][0] = cell
    office.run()
    assert office.column("file", "state") == [(name, "archived") for name in names]


def test_a_password_in_another_column_stays_on_the_host(office: Office) -> None:
    office.add("a.pfx", password="Tr0ub4dor")
    office.archive.rows = [["Tr0ub4dor", "anna", "a.pfx"], ["a.pfx", "Tr0ub4dor", "anna"], ["Tr0ub4dor;a.pfx", "", ""]]
    with pytest.raises(errors.EvidenceNotReadable) as refusal:
        office.run()
    assert "Tr0ub4dor" not in str(refusal.value)
    office.accept("a.pfx", f"{office.archive.write_list()}:2", f"{office.archive.write_list()}:4")
    result = office.run()
    assert result["counts"]["accepted"] == 3 and "Tr0ub4dor" not in json.dumps(result) + office.report.read_text()


def test_no_cell_of_the_report_is_a_formula(office: Office) -> None:
    key = generate_key()
    office.archive.add("+1.pfx", key, certify(key, subject=r"CN=a\;@SUM(1)"), owner='=HYPERLINK("x");-2')
    office.run()
    assert office.column("file", "owner", "subject") == [("'+1.pfx", "'=HYPERLINK(\"x\");'-2", r"CN=a\;'@SUM(1)")]


def test_mistakes_stop_the_run_before_anything_is_archived(office: Office) -> None:
    key, directory = office.add("a.pfx"), office.archive.directory
    for wrong in (
        {"path": "old"},
        {"list": "none.csv"},
        {"report": str(directory / "a.pfx")},
        {"report": "/no/such/r"},
    ):
        with pytest.raises(errors.OptionError):
            office.run(**wrong)
    (directory / "cut.cer").write_bytes(certify(key, SIGNS)[:-90])
    with pytest.raises(errors.EvidenceNotReadable):
        office.run()
    (directory / "cut.cer").unlink()
    office.add("forgotten/b.pfx")
    office.archive.rows.pop()
    with pytest.raises(errors.OptionError):
        office.run()
    assert office.owners() == {} and not office.report.exists()


def test_a_file_that_changes_during_the_run_stops_it(office: Office) -> None:
    key = office.add("a.pfx", password="secret")

    def exchange(step: str, relay: object) -> object:
        if step == "seal":
            office.archive.add("a.pfx", key, certify(key, SIGNS), password="secret")
        return relay

    office.host.on_relay = exchange
    with pytest.raises(errors.StateError):
        office.run()
    assert office.owners() == {}


def test_a_vouched_certificate_is_no_evidence_for_or_against_an_imported_key(
    office: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(key_import, "BATCH", 1)  # so that only the plan can bring the files' evidence together
    keys = {name: generate_key() for name in ("alone", "certified", "issuer", "issued")}
    loaded = {name: serialization.load_pem_private_key(key.pem, None) for name, key in keys.items()}
    silent = {name: issue_silent(key) for name, key in loaded.items()}
    silent["issued"] = issue_silent(loaded["issued"], loaded["issuer"])
    for name, key in keys.items():
        office.archive.add(f"{name}.p12", key, silent[name].public_bytes(serialization.Encoding.PEM), owner="anna")
    for name in ("certified", "issuer"):
        (office.archive.directory / f"{name}.crt").write_bytes(certify(keys[name], ENCRYPTS))

    office.run(vouched_certificates=[certificate.fingerprint(hashes.SHA256()).hex() for certificate in silent.values()])
    rows = {row["file"]: " ".join(row.values()) for row in old_archive.read_report(office.report)}
    assert len(office.owners()) == 1
    assert "Refused" not in rows["certified.p12"]
    assert "list the file in keyops_keys" in rows["alone.p12"]
    assert "the key has issued" in rows["issuer.p12"]
    assert "has no readable key usage" in rows["issued.p12"]


def repeat_import(office: Office) -> problem_ends.Runner:
    def run() -> None:
        office.accepted = list(messages.list_accepted())
        assert office.run()["counts"]["archived"] == 1
        messages.report(*office.reported)

    return problem_ends.call(run)


def take_out_last_row(office: Office) -> None:
    (office.archive.directory / office.archive.rows.pop()[0]).unlink()


def test_a_refused_key_is_a_problem_until_it_is_taken_out(office: Office) -> None:
    office.add("good.pfx")
    office.archive.add("bare.pfx", generate_key(), b"")
    problem_ends.check(
        "import-has-refused-keys", repeat_import(office), "move their files", lambda _problem: take_out_last_row(office)
    )


def test_a_dual_use_key_is_a_problem_until_it_is_taken_out(office: Office) -> None:
    office.add("good.pfx")
    office.add("dual.pfx", bits=old_archive.DUAL_USE)
    problem_ends.check(
        "import-has-dual-use-keys",
        repeat_import(office),
        "move their files",
        lambda _problem: take_out_last_row(office),
    )


def save_in_code_page(office: Office) -> str:
    """Write the list as Excel does in Western Europe, and return its path."""
    path = office.host.folder / "cp1252.csv"
    path.touch(0o600)
    path.write_text(office.archive.write_list().read_text("utf-8-sig"), "cp1252")
    return str(path)


def test_an_owner_that_is_not_unicode_holds_back_only_its_key(office: Office) -> None:
    office.add("a.pfx", owner="Søren")
    office.add("b.pfx", owner="ben")
    path = save_in_code_page(office)

    assert office.run(list=path)["error_class"] == "ImportIncomplete"
    assert "not Unicode" in office.column("reason")[0]
    assert list(office.owners().values()) == ["ben"]

    office.run(list=path, encoding="cp1252")
    assert sorted(office.owners().values()) == ["Søren", "ben"]


@pytest.mark.parametrize(("name", "password"), [("a.pfx", "s3cret-Ærø"), ("Ærø.pfx", "s3cret")])
def test_a_file_or_password_that_is_not_unicode_names_that_cause(office: Office, name: str, password: str) -> None:
    office.add(name, password=password)
    path = save_in_code_page(office)

    with pytest.raises(errors.KeyopsError, match="not Unicode") as caught:
        office.run(list=path)
    assert "s3cret" not in str(caught.value).replace(str(office.host.folder), "")

    assert office.run(list=path, encoding="cp1252")["counts"]["archived"] == 1
