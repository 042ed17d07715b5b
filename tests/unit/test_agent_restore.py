# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent's directory, as a release wrote it, works after it was copied to another computer."""

from __future__ import annotations

import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from hsm import token_host, tokens
from plays.local_play import CHECKOUT

from keyops_agent import cli, directory, moved_paths

RELEASES = sorted((CHECKOUT / "tests/released").glob("*.tar.xz"))
NEWEST = CHECKOUT / "tests/released/4d115f0.tar.xz"
NAME = "agent-1"
PASSPHRASE = f"public passphrase of {NAME}"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KEYOPS_AGENT_DIR", raising=False)
    return tmp_path


def restore(target, release=NEWEST):
    """Unpack a released agent's directory as it arrives from a USB stick: without modes, and with stray files."""
    target.mkdir(parents=True, exist_ok=True)
    with tarfile.open(release) as archive:
        for member in archive:
            path = Path(member.name)
            if member.isfile() and path.parent == Path(NAME):
                (target / path.name).write_bytes(archive.extractfile(member).read())
    for name in (".DS_Store", "._signing.pem", "._signing.key", "desktop.ini", "signing.key:Zone.Identifier"):
        (target / name).write_bytes(b"\0\5\26\7")
    for path in (target, *target.iterdir()):
        path.chmod(0o777)
    return target


def run(*arguments, typed=PASSPHRASE):
    return CliRunner().invoke(cli.main, list(map(str, arguments)), input=typed, catch_exceptions=False)


def record(path, **keys):
    settings = {f"keyops_agent_{kind}_key": str(key) for kind, key in keys.items()}
    (path / "places.yml").write_text(yaml.safe_dump(settings))


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_a_copy_with_lost_modes_and_windows_line_ends_works_and_becomes_private(home, release):
    path = restore(home / "keyops/keyops/Anna Müller", release)
    for file in path.iterdir():
        file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n"))
    for command in ("renew", "check"):
        result = run(command)
        assert result.exit_code == 0, result.output
    assert path.stat().st_mode & 0o077 == 0


@pytest.mark.parametrize("place", [".", "anna/anna", "keyops/anna", "backup (1)/keyops/anna"])
def test_a_copy_at_another_depth_is_found(home, place):
    path = restore(home / "keyops" / place)
    for chosen in (None, home / "keyops"):
        assert [found.path for found in directory.list_agent_directories(chosen)] == [path]


def test_deeper_and_failed_copies_do_not_hide_the_directory(home):
    path = restore(home / "keyops/anna")
    shutil.copytree(path, home / "keyops/a/anna")
    shutil.copytree(path, home / "keyops/a copy", ignore=shutil.ignore_patterns("encryption.*"))
    assert directory.select_preferred(directory.list_agent_directories(None)) == [directory.read(path)]


def test_a_letter_is_answered_from_the_complete_copy(home):
    complete = directory.read(restore(home / "keyops/keyops/anna"))
    shutil.copytree(complete.path, home / "keyops/anna", ignore=shutil.ignore_patterns("*.key"))
    assert directory.find_by_key_ids(directory.list_agent_directories(None), complete.key_ids) == complete


def test_only_a_copy_in_the_home_directory_is_made_private(home, tmp_path_factory):
    own = restore(home / "keyops/anna")
    assert "Warning" not in run("check", typed="no").output
    assert (own / "signing.key").stat().st_mode & 0o777 == 0o600
    backup = restore(tmp_path_factory.mktemp("stick"))
    assert "Warning: other users" in run("check", "--dir", backup, typed="no").output
    assert (backup / "signing.key").stat().st_mode & 0o777 == 0o777


def test_enrolling_again_uses_the_key_files_of_a_copy(home):
    path = restore(home / "keyops" / NAME)
    assert run("renew").exit_code == 0
    record(path, signing=home / "old/signing.key", post_quantum="C:/Users/anna/post-quantum.key")
    result = run("enrol", NAME)
    assert result.exit_code == 0, result.output
    assert not (home / "old").exists()


def test_enrolling_again_finds_a_copy_that_is_too_deep(home):
    restore(home / "keyops/keyops" / NAME)
    assert run("renew").exit_code == 0
    assert run("enrol", NAME).exit_code == 0
    assert not (home / "keyops" / NAME).exists()


@pytest.mark.parametrize("old", ["/Users/anna/keyops/anna/", "C:\\Users\\Anna M\\keyops\\anna\\", "\\\\files\\anna\\"])
def test_a_path_of_another_computer_is_found_in_the_copy(home, old):
    path = restore(home / "copy")
    record(path, post_quantum=old + "post-quantum.key")
    assert directory.read(path).keys["post_quantum"] == str(path / "post-quantum.key")


def test_a_backup_is_tested_without_the_files_of_its_original(home):
    original = restore(home / "keyops/anna")
    record(original, post_quantum=original / "post-quantum.key")
    backup = shutil.copytree(original, home / "stick", ignore=shutil.ignore_patterns("post-quantum.key"))
    result = run("check", "--dir", backup)
    assert result.exit_code == 1 and str(backup / "post-quantum.key") in result.output


def test_a_key_that_is_kept_elsewhere_stays_in_use(home):
    path = restore(home / "keyops/anna")
    outside = shutil.copy(path / "signing.key", home)
    record(path, signing=outside)
    assert directory.read(path).keys["signing"] == outside


@pytest.mark.parametrize("lost", ["*", "*.key", "signing.pem", "encryption.pem", "wrapping.key", "post-quantum.*"])
def test_the_first_advice_for_missing_files_is_to_restore_them(home, lost):
    for file in restore(home / "keyops/anna").glob(lost):
        file.unlink()
    for command in ("check", "renew"):
        result = run(command)
        assert result.exit_code == 1 and "Restore your keys" in result.output.partition("enrol")[0]


def test_enrolment_does_not_replace_a_missing_key(home):
    path = restore(home / "keyops" / NAME)
    (path / "encryption.key").unlink()
    (path / "wrapping.pem").unlink()
    assert "Restore your keys" in run("enrol", NAME).output
    assert not (path / "encryption.key").exists()


def test_a_packed_backup_is_named(home):
    shutil.make_archive(str(home / "keyops/anna"), "zip", restore(home / "old"))
    assert "If anna.zip there is your backup, unpack it" in run("check").output


def test_a_pin_file_moves_with_the_directory_but_a_library_does_not(home):
    key = "pkcs11:token=anna;object=signing?module-path=/old/card.so"
    recorded = f"{key}&pin-source=file:/old/pin"
    (home / "card.so").touch()
    assert moved_paths.locate_card_key(home, recorded) == key
    (home / "pin").touch()
    assert moved_paths.locate_card_key(home, recorded) == f"{key}&pin-source={home}/pin"


def test_a_cards_library_is_found_or_named_once(home):
    store = token_host.softhsm(home / "card", "anna").store

    def run_with_card(*arguments):
        command = [CHECKOUT / "tests/tools/keyops-agent", *arguments]
        environment = {"HOME": str(home), "PATH": "/usr/bin:/bin", "SOFTHSM2_CONF": str(store.folder / "softhsm2.conf")}
        typed = store.pins["pin"] + "\n"
        return subprocess.run(command, input=typed, env=environment, text=True, capture_output=True, check=False)

    options = ["--key", "post_quantum", "", "--key", "wrapping", ""]
    for kind in ("encryption", "signing"):
        options += ["--key", kind, f"pkcs11:token=anna;object={kind}?module-path={tokens.SOFTHSM}"]
    assert run_with_card("enrol", "anna", *options).returncode == 0
    settings = home / "keyops/anna/places.yml"
    enrolled = settings.read_text()

    settings.write_text(enrolled.replace(str(tokens.SOFTHSM), "C:/Program%20Files/Card/libsofthsm2.dll"))
    assert run_with_card("check").returncode == 0

    settings.write_text(enrolled.replace(str(tokens.SOFTHSM), "C:/Card/another-name.dll"))
    assert run_with_card("check", "--card-library", settings).returncode == 1
    refused = run_with_card("check")
    assert "--card-library" in refused.stderr and "PIN" not in refused.stdout
    assert run_with_card("check", "--card-library", tokens.SOFTHSM).returncode == 0
    assert run_with_card("check").returncode == 0
