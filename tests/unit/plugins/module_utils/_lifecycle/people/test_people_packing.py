# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The file and the page that the station writes for a person."""

from __future__ import annotations

import hashlib
import itertools
import os
import re
import subprocess
from dataclasses import asdict, replace
from pathlib import Path

import pytest
from faults.durable_steps import run_until_step
from key_files.exporting import Host, openssl, read_pkcs12
from key_files.people_station import Station, find_password

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import file_locks
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import pkcs12_summary, pkcs12_write
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import _people_keys


@pytest.fixture
def station(tmp_path):
    return Station(tmp_path)


def load(item):
    return key_file.to_cryptography(key_file.load(Path(item["key"]).read_bytes()))


def refuse(station, package):
    """Return the class of the error for a package, of which nothing may be written."""
    (row,) = station.pack(package).results
    assert row["digest"] == ""
    assert not (station.work / package["token"] / "package").exists()
    return row["error"]["class"]


@pytest.mark.parametrize("profile", ["windows", "legacy"])
def test_openssl_opens_the_file_with_the_password_on_its_page(station, profile):
    package = {**station.prepare("a"), "profile": profile}
    row = station.deliver(package)

    password = station.read_password("a")
    assert re.fullmatch(r"[A-Z2-9]{5}(-[A-Z2-9]{5}){4}", password)
    assert read_pkcs12(station.file("a"), password) == ({key["key_id"] for key in package["keys"]}, 3)
    assert row["digest"] == hashlib.sha256(station.file("a").read_bytes()).hexdigest()
    assert row["warnings"] == []


def test_only_the_help_desk_learns_the_password(station, tmp_path):
    help_desk = Host(tmp_path)
    key = help_desk.pair("desk", "ec", "keyAgreement")
    recipient = pem.read_single_block(help_desk.pem("desk"), pem.CERTIFICATE)
    result = station.pack(station.prepare("a"), recipient=recipient)
    stored = help_desk.snapshot()
    station.release("a")

    page = openssl("cms", "-decrypt", "-binary", "-inform", "DER", "-in", station.page("a"), "-inkey", key)
    password = find_password(page)
    assert read_pkcs12(station.file("a"), password)[1] == 3
    assert password not in repr(asdict(result))
    assert not any(password.encode() in content for content in [*stored.values(), *help_desk.snapshot().values()])
    for text in ("Anna Berg", "anna@example.org", "a.p12", "Outlook", "Thunderbird", "macOS", "Keep your old keys"):
        assert text.encode() in page


def test_text_from_the_list_controls_neither_the_page_nor_the_names(station):
    station.deliver(station.prepare("a", name="Zoë: {{ x }}\nPassword: WRONG\f\x1b[2J\u2028\u202e\U00020000"))

    text = station.page("a").read_text(encoding="utf-8")
    assert "Zoë: {{ x }} Password: WRONG" in text
    assert text.endswith("\f")
    assert text[:-1].replace("\n", "").isprintable()
    for key in pkcs12_summary.read(station.file("a").read_bytes(), station.read_password("a")).keys:
        assert re.fullmatch(r"Zoë[ -9;-~]+, (signing|encryption) \d{4}-\d\d-\d\d \([0-9a-f]{8}\)", key.friendly_name)


def test_only_a_signing_key_names_a_windows_provider(station):
    providers = []
    for usage in ("signature", "key_agreement"):
        station.deliver(station.prepare(usage, (usage,)))
        providers.append(pkcs12_summary.read(station.file(usage).read_bytes(), station.read_password(usage)))
    assert [summary.windows_provider for summary in providers] == ["Microsoft Software Key Storage Provider", None]


def test_a_history_has_every_certificate_and_names_what_is_missing(station):
    package = station.prepare("a", (), is_history=True)
    package["keys"] = [station.add_key("a", "key_agreement", name) for name in ("twice", "chainless", "bare")]
    twice, chainless, bare = package["keys"]
    for item in package["keys"]:
        os.unlink(item["certificate"])
    twice["more_certificates"] = [station.certify(load(twice), "key_agreement") for _copy in range(2)] + [station.ca]
    chainless["more_certificates"] = [station.certify(load(chainless), "key_agreement")]

    (row,) = station.run("pack", {"recipient": None, "packages": [package]}).results
    assert station.release("a") == {}
    causes = {message["id"]: message["cause"] for message in row["advice"]}  # the first key brings the second's CA
    assert "leaves out the CA certificate CN=CA" in causes["file-omits-unvouched-ca"]
    assert f"no certificate of key {bare['key_id'][:16]}" in causes["file-without-certificate"]
    assert "file-without-chain" not in causes
    key_ids, certificate_count = read_pkcs12(station.file("a"), station.read_password("a"))
    assert (len(key_ids), certificate_count) == (3, 3)


@pytest.mark.controller
def test_each_history_with_a_bare_key_fails_until_the_vault_has_its_certificate(station):
    from plays import problem_ends

    tokens = (f"history{number}" for number in itertools.count())
    archived = []

    def order_history():
        token = next(tokens)
        package = station.prepare(token, ("key_agreement",), is_history=True)
        (item,) = package["keys"]
        os.unlink(item["certificate"])
        if archived:
            item["more_certificates"] = [station.certify(load(item), "key_agreement")]
        (row,) = station.run("pack", {"recipient": None, "packages": [package]}).results
        messages.report(*(replace(Message.load(message), place="e1") for message in row["advice"]))

    problem_ends.check("file-without-certificate", problem_ends.call(order_history), "its certificate", archived.append)


def test_a_recovered_key_gets_only_the_vaults_encryption_certificates_which_confirm_its_usage(station):
    package = station.prepare("a", (), is_history=True)
    item = station.add_key("a", "key_agreement", is_bound=False)
    package["keys"] = [item]
    os.unlink(item["certificate"])
    assert refuse(station, package) == "DeclaredUsageOnlyRefused"

    item["more_certificates"] = [station.certify(load(item), usage) for usage in ("signature", "key_agreement")]
    (lacks_chain,) = station.deliver(package)["warnings"]
    assert "CA that has issued CN=Anna Berg" in lacks_chain
    summary = pkcs12_summary.read(station.file("a").read_bytes(), station.read_password("a"))
    wanted = hashlib.sha256(pem.read_single_block(item["more_certificates"][1], pem.CERTIFICATE)).hexdigest()
    assert ([key.certificate for key in summary.keys], summary.chain) == ([wanted], ())


def test_a_history_has_no_signing_key(station):
    assert refuse(station, station.prepare("a", is_history=True)) == "SigningUsageRefused"


@pytest.mark.parametrize("usage", ["key_agreement", ""])
def test_a_signing_key_does_not_pass_as_a_decryption_key(station, usage):
    package = station.prepare("a", ("signature",), is_history=True)
    package["keys"][0]["usage"] = usage
    assert refuse(station, package) == "SigningUsageRefused"


def test_a_signing_key_must_be_bound_to_its_stated_usage(station):
    package = station.prepare("a", ("signature",))
    package["keys"][0]["usage"] = "authentication"
    assert refuse(station, package) == "UsageConflictRefused"
    package["keys"] = [station.add_key("a", "signature", "unbound", is_bound=False)]
    assert refuse(station, package) == "UsageConflictRefused"


@pytest.mark.parametrize(
    ("usage", "other", "error"),
    [
        ("key_agreement", "signature", "SigningCertificateRefused"),
        ("signature", "key_agreement", "UsageConflictRefused"),
    ],
)
def test_a_certificate_for_another_usage_stops_a_key(station, usage, other, error):
    package = station.prepare("a", (usage,))
    (item,) = package["keys"]
    (station.work / "a" / "other.pem").write_text(station.certify(load(item), other))
    assert refuse(station, package) == error


@pytest.mark.parametrize("way", ["path", "dots", "symlink", "link"])
def test_a_key_of_another_directory_is_not_packed(station, way):
    (item,) = station.prepare("other", ("signature",))["keys"]
    package = {**station.prepare("a", ()), "keys": [item]}
    if way == "dots":
        item["key"] = f"{station.work}/a/../other/signature.key"
    elif way != "path":
        getattr(os, way)(item["key"], station.work / "a" / "signature.key")
        item["key"] = str(station.work / "a" / "signature.key")
    assert refuse(station, package) == "StateError"


def test_one_packages_error_stops_no_other(station):
    packages = [station.prepare(token) for token in "abcdefg"]
    os.unlink(packages[0]["keys"][0]["key"])
    os.unlink(packages[1]["keys"][0]["certificate"])
    packages[2]["keys"][0]["key_id"] = "0" * 64
    packages[3]["keys"][0]["certificate"] = packages[3]["keys"][1]["certificate"]
    packages[4]["profile"] = "other"
    packages[5]["token"] = "../f"

    classes = [row["error"] and row["error"]["class"] for row in station.pack(*packages).results]
    expected = ["KeyNotFound", "FileMissing", "WrongKeyRecovered", "ForeignCertificateRefused", "OptionError"]
    assert classes == [*expected, "StateError", None]


def test_a_file_that_lacks_a_key_has_no_digest(station, monkeypatch):
    write = pkcs12_write.write
    monkeypatch.setattr(pkcs12_write, "write", lambda entries, *others: write(entries[1:], *others))
    (row,) = station.pack(station.prepare("a")).results
    assert (row["digest"], row["error"]["class"]) == ("", "FileError")
    assert station.inspect()["work"]["a"]["digest"] == ""


def test_a_written_package_stays_even_when_its_keys_are_gone(station):
    package = station.prepare("a")
    (first,) = station.pack(package).results
    keys = {item["key"]: item["key_id"] for item in package["keys"]}
    assert station.inspect()["work"] == {"a": {"keys": keys, "digest": first["digest"], "is_released": False}}
    for path in keys:
        os.unlink(path)

    repeated = station.pack(package)
    assert (repeated.changed, repeated.results) == (False, [first])
    assert station.pack({**package, "profile": "legacy"}).results[0]["error"]["class"] == "KeyNotFound"
    assert station.inspect()["work"]["a"]["digest"] == first["digest"]


@pytest.mark.parametrize("name", ["file.p12", "page"])
def test_a_damaged_package_is_written_again_and_never_released(station, name):
    package = station.prepare("a")
    station.pack(package)
    (station.work / "a" / "package" / name).write_text("damaged")
    assert station.inspect()["work"]["a"]["digest"] == ""
    assert station.release("a") == {"a": "StateError"}

    station.deliver(package)
    assert read_pkcs12(station.file("a"), station.read_password("a"))[1] == 3


@pytest.mark.parametrize("is_record_damaged", [False, True])
def test_nothing_is_packed_after_a_release(station, is_record_damaged):
    package = station.prepare("a")
    station.deliver(package)
    if is_record_damaged:
        (station.work / "a" / "package" / "record.json").write_text("{")
    assert station.inspect()["work"]["a"]["is_released"]
    error = station.pack(package).results[0]["error"]
    assert error["class"] == "StateError"
    actions = [remedy["action"] for remedy in error.get("remedies", ())]
    assert ("repeat" in actions) == (not is_record_damaged)
    assert os.listdir(station.work / "a" / "package") == ["record.json"]


@pytest.mark.parametrize("is_rewritten", [False, True])
def test_file_and_page_match_after_a_kill_at_any_write(station, is_rewritten):
    for number in itertools.count(1):
        token = f"t{number}"
        package = station.prepare(token, ("signature",))
        if is_rewritten:
            station.pack({**package, "page": {**package["page"], "file_names": ["former.p12"]}})
        if not run_until_step(lambda package=package: station.pack(package).changed, number).was_killed:
            break
        station.deliver(package)
        assert pkcs12_summary.read(station.file(token).read_bytes(), station.read_password(token)).keys
        assert b"former" not in station.page(token).read_bytes()
    assert number > 6


def test_a_second_process_is_locked_out(station, monkeypatch):
    package = station.prepare("a")
    monkeypatch.setattr(_people_keys, "_LOCK_TIMEOUT", 0.01)

    def compete():
        for step, relay in (("pack", {"recipient": None, "packages": [package]}), ("change", {"clear": ["a"]})):
            with pytest.raises(StateError, match="another run is working"):
                station.run(step, relay)

    with file_locks.hold(str(station.state), [str(station.work)], 1, StateError):
        assert not run_until_step(compete, 0).was_killed
    station.deliver(package)


def test_a_package_reads_no_directory_that_grows_with_other_people(station, monkeypatch):
    package = station.prepare("a")
    (station.state / "receipts").mkdir()
    listed = set()

    def watch(function):
        def wrapper(path):
            listed.add(os.stat(path).st_ino)
            return function(path)

        return wrapper

    monkeypatch.setattr(os, "listdir", watch(os.listdir))
    monkeypatch.setattr(os, "scandir", watch(os.scandir))
    station.deliver(package)
    assert (station.work / "a").stat().st_ino in listed
    assert not listed & {station.work.stat().st_ino, (station.state / "receipts").stat().st_ino}


def test_nss_keeps_the_keys_of_successive_files_and_decrypts_for_each_certificate(station, tmp_path):
    def nss(program, *arguments):
        command = [program, "-d", f"sql:{tmp_path}", *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.decode()

    nss("certutil", "-N", "--empty-password")
    certificates = []
    for token in ("first", "second"):
        package = station.prepare(token, ("key_transport", "signature"), name="Zoë Berg")
        item = package["keys"][0]
        item["more_certificates"] = [station.certify(load(item), "key_transport", f"Zoë {token}")]
        certificates += [Path(item["certificate"]).read_text(), *item["more_certificates"]]
        station.deliver(package)
        (tmp_path / "password").write_text(station.read_password(token))
        nss("pk12util", "-i", station.file(token), "-w", tmp_path / "password", "-K", "")

    listing = nss("certutil", "-L")
    assert listing.count("u,u,u") == 6
    assert "Zoë Berg, " in listing
    for certificate in certificates:
        (tmp_path / "to.pem").write_text(certificate)
        options = ("-aes256", "-binary", "-outform", "DER", "-out", tmp_path / "mail", tmp_path / "to.pem")
        openssl("cms", "-encrypt", *options, stdin=b"old mail")
        assert nss("cmsutil", "-D", "-i", tmp_path / "mail") == "old mail"
