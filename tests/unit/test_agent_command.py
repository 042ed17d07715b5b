# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""keyops-agent enrol, renew, passphrase and check; openssl is the judge."""

from __future__ import annotations

import datetime
import itertools
import shutil
from functools import partial

import killing
import pytest
import story
import yaml
from click.testing import CliRunner

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import Draft
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pbes2
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_agent
from keyops_agent import cli, directory, passphrases

OLD, NEW = "old passphrase", "neu: größer"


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
    story.openssl("pkey", "-in", own / "signing.key", "-passin", "stdin", "-noout", stdin=NEW.encode())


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
