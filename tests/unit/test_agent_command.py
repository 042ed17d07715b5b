# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""keyops-agent enrol, renew, passphrase and check; openssl is the judge."""

from __future__ import annotations

import datetime
import itertools
import os
import pty
import shutil
import subprocess
import sys
import tomllib
from functools import partial

import pytest
import yaml
from click.testing import CliRunner
from faults import killing
from harness import other_openssl
from packaging.requirements import Requirement
from plays import host_side
from plays.local_play import CHECKOUT

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.draft_files import Draft
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import post_quantum_layer
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.groups import parse_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pbes2
from keyops_agent import cli, dialogue, directory, passphrases

OLD, NEW = "old lantern mud otter", "neu: größer als zuvor"


def run(path, *words, typed=(OLD,)):
    text = "".join(f"{line}\n" for line in typed)
    return CliRunner().invoke(cli.main, [*words, "--dir", str(path)], input=text, catch_exceptions=False)


def read_files(path, pattern="*.key*"):
    return {file.name: file.read_bytes() for file in path.glob(pattern)}


@pytest.fixture(scope="module")
def enrolled(tmp_path_factory):
    path = tmp_path_factory.mktemp("agent") / "own"
    algorithms = ["--algorithm", "encryption", "ec-p256", "--algorithm", "wrapping", "rsa-2048"]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pbes2.encrypt, "__defaults__", (1000,))
        result = run(path, "enrol", "Müller, Anna", *algorithms, typed=["short", OLD, "mistyped", OLD, OLD])
        assert result.exit_code == 0, result.output
        yield path


@pytest.fixture
def own(enrolled, tmp_path):
    return shutil.copytree(enrolled, tmp_path / "own")


def test_enrolling_again_changes_nothing(own):
    before = read_files(own, "*.*")
    assert parse_agent("a group", yaml.safe_load(before["agent.yml"]), times.now()).name == "Müller, Anna"
    assert run(own, "enrol", "Müller, Anna").exit_code == 0 and run(own, "enrol", "ben").exit_code == 1
    assert read_files(own, "*.*") == before


@pytest.mark.parametrize(
    "choice",
    ["encryption ml-kem-768", "signing ml-dsa-65", "wrapping ec-p256", "encryption ed25519", "post_quantum ml-dsa-87"],
)
def test_an_unsuitable_algorithm_is_refused_before_any_file_is_written(tmp_path, choice):
    result = run(tmp_path / "own", "enrol", "anna", "--algorithm", *choice.split())
    assert result.exit_code == 1 and "choose from" in result.output
    assert not (tmp_path / "own").exists()


def test_ml_kem_1024_replaces_no_existing_key(own):
    before = read_files(own, "*.*")
    result = run(own, "enrol", "Müller, Anna", "--algorithm", "post_quantum", "ml-kem-1024")
    assert result.exit_code == 1 and "is an ml-kem-768 key" in " ".join(result.output.split())
    assert read_files(own, "*.*") == before


def test_an_omitted_post_quantum_key_is_added_later(own):
    for path in own.glob("post-quantum.*"):
        path.unlink()
    (own / "places.yml").write_text("keyops_agent_post_quantum_key: ''\n")  # as for an agent with a card
    command = ["enrol", "Müller, Anna", "--algorithm", "post_quantum", "ml-kem-1024"]
    assert run(own, *command).exit_code == 1
    assert run(own, *command, "--key", "post_quantum", str(own / "post-quantum.key")).exit_code == 0
    assert run(own, *command).exit_code == 0
    certificate = directory.read(own).read_certificate("post_quantum")
    assert post_quantum_layer.read_recipient(certificate).kem.name == "ml-kem-1024"


@pytest.mark.needs("openssl-3.6")
def test_a_post_quantum_key_in_the_default_form_of_openssl_works(own):
    (own / "post-quantum.pem").unlink()
    command = [other_openssl.find("3.6"), "genpkey", "-algorithm", "ML-KEM-1024", "-aes256", "-pass", "stdin"]
    subprocess.run([*command, "-out", own / "post-quantum.key"], input=OLD.encode(), check=True)
    assert run(own, "enrol", "Müller, Anna").exit_code == 0
    passphrases.change(directory.read(own), OLD, NEW)
    assert run(own, "check", typed=[NEW]).exit_code == 0


def test_expired_certificates_are_renewed_for_the_same_keys(own, monkeypatch):
    keys, later = read_files(own), times.now() + datetime.timedelta(days=2000)
    monkeypatch.setattr(times, "now", lambda: later)
    assert "renew" in run(own, "check").output
    assert run(own, "renew").exit_code == 0 and run(own, "check").exit_code == 0 and read_files(own) == keys
    assert parse_agent("a group", yaml.safe_load((own / "agent.yml").read_text()), later)


@pytest.mark.parametrize("name", ["encryption", "signing", "wrapping", "post-quantum"])
def test_a_damaged_key_fails_the_check_and_keeps_all_passphrases(own, name):
    (own / f"{name}.key").write_text("damaged")
    before = read_files(own)
    assert run(own, "check").exit_code == 1
    assert run(own, "passphrase", typed=[OLD, NEW, NEW]).exit_code == 1 and read_files(own) == before


def test_a_new_passphrase(own):
    parts = {name: key_file.read_pkcs8_fields(content, OLD) for name, content in read_files(own).items()}
    assert run(own, "passphrase", typed=["wrong", NEW, NEW]).exit_code == 1
    assert run(own, "passphrase", typed=["wrong", OLD, NEW, NEW]).exit_code == 0
    assert {name: key_file.read_pkcs8_fields(content, NEW) for name, content in read_files(own).items()} == parts
    host_side.openssl("pkey", "-in", own / "signing.key", "-passin", "stdin", "-noout", stdin=NEW.encode())


@pytest.mark.parametrize("typed", [["no"], [OLD, "No"], [OLD, NEW, "n"]])
def test_no_stops_at_every_passphrase_prompt(own, typed):
    before = read_files(own, "*.*")
    result = run(own, "passphrase", typed=typed)
    assert result.exit_code == 1 and "Stopped" in result.output and "Error" not in result.output
    assert read_files(own, "*.*") == before


@pytest.mark.parametrize("weak", ["12345678901234", "Password2027!", "annaannaannaanna", "qwertyuiopasdf"])
def test_a_weak_passphrase_is_refused_however_often_it_is_repeated(own, weak):
    before = read_files(own, "*.*")
    result = run(own, "passphrase", typed=[OLD, weak, weak, weak])
    assert result.exit_code == 1 and "very weak" in result.output
    assert read_files(own, "*.*") == before
    assert run(own, "passphrase", typed=[OLD, weak, NEW, NEW]).exit_code == 0


def run_with_bytes(path, command, typed, charset="utf-8"):
    runner = CliRunner(charset=charset)
    return runner.invoke(cli.main, [command, "--dir", str(path)], input=typed, catch_exceptions=False)


def test_any_byte_from_a_pipe_is_survived(own):
    for byte in range(256):
        assert run_with_bytes(own, "passphrase", b"a%cb\n" % byte).exit_code == 1
    assert run_with_bytes(own, "check", b"\xfc\n" + OLD.encode()).exit_code == 0
    assert "not valid utf-8 text; set the terminal" in run_with_bytes(own, "check", b"\xfc\n" * 3).output
    assert "more than 65536 bytes" in run_with_bytes(own, "check", bytes(70_000)).output
    assert "NUL" in run(own, "passphrase", typed=[OLD, "\0" * 8]).output


def test_a_name_that_the_terminal_cannot_show_is_escaped(own):
    assert "M\\xfcller" in run_with_bytes(own, "check", OLD.encode(), charset="koi8-r").output


@pytest.mark.parametrize("is_secret", [False, True])
def test_an_invalid_byte_on_a_terminal_is_asked_for_again(is_secret):
    program = f"from keyops_agent import dialogue; assert dialogue.ask('Word', {is_secret}) == 'good'"
    environment = {"PYTHONPATH": f"{CHECKOUT}/.build/collections:{CHECKOUT}/agent", "PYTHONUTF8": "1"}
    command = [shutil.which("setsid"), "--ctty", sys.executable, "-B", "-c", program]
    terminal, inner = pty.openpty()
    with subprocess.Popen(command, stdin=inner, stdout=inner, stderr=inner, env=environment) as process:
        os.close(inner)
        for typed in (b"gr\xc3n\n", b"good\n"):  # a backspace may erase only half of a character
            output = b""
            while not output.endswith(b"Word: "):
                output += os.read(terminal, 1000)
            os.write(terminal, typed)
    os.close(terminal)
    assert b"Try again" in output and process.returncode == 0


@pytest.mark.parametrize("system", ["darwin x86_64", "darwin arm64", "linux x86_64"])
def test_only_intel_macs_keep_the_last_cryptography_with_wheels_for_them(system):
    project = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())["project"]
    environment = dict(zip(("sys_platform", "platform_machine"), system.split()))
    versions = ["48.0.1", "49.0.0"]
    for requirement in map(Requirement, project["dependencies"]):
        if requirement.name == "cryptography" and (not requirement.marker or requirement.marker.evaluate(environment)):
            versions = list(requirement.specifier.filter(versions))
    assert versions[-1] == ("48.0.1" if system == "darwin x86_64" else "49.0.0")


def test_a_killed_change_leaves_one_passphrase(enrolled, tmp_path):
    outcomes = set()
    for number in itertools.count(1):
        own = shutil.copytree(enrolled, tmp_path / str(number))
        work = partial(passphrases.change, directory.read(own), OLD, NEW)
        killed = killing.run_in_child(
            partial(killing.die_after, number, work, [(Draft, "rename"), (safe_files, "remove")])
        )[0]
        outcomes.add(tuple(run(own, "check", typed=[text]).exit_code for text in (OLD, NEW)))
        assert len(read_files(own)) == 4
        if not killed:
            break
    assert outcomes == {(0, 1), (1, 0)}


def test_passphrase_from_a_windows_console_has_whole_characters():
    assert dialogue.join_surrogates("Ł\ud842\udfb7") == "Ł\U00020bb7"
    with pytest.raises(UnicodeError):
        dialogue.join_surrogates("\udcc3\udcfc")
