# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A letter that covers more than it shows names the command that lists everything."""

from __future__ import annotations

import datetime
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from agents import company
from agents.post import Post
from click.testing import CliRunner
from plays.local_play import CHECKOUT

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from keyops_agent import cli, listings

COUNT = 6
HINT = "To list it all without signing, run: "


def archive_keys(firm: company.Company, count: int) -> list[str]:
    """Archive keys that each have their own host, owner and hold; return their IDs."""
    key_ids = []
    for number in range(count):
        host = firm.scene.machine(f"host{number}")
        key_ids.append(firm.scene.generate(host))
        firm.scene.archive(host, key_owner=f"owner{number}", recovery_groups=firm.groups())
        firm.controller.run("key_hold", keys=key_ids[-1:], reason=f"lawsuit {number}")
    return key_ids


def request_release(firm: company.Company, key_ids: list[str]) -> str:
    """Request a decision to release the holds; return its ID."""
    officer = firm.people["anna"].folder.parent / "officer"
    return firm.controller.run(
        "decision_request",
        purpose="lift_hold",
        keys=key_ids,
        reason="a test",
        signing_key=f"{officer}.key",
        signing_certificate=Path(f"{officer}.pem").read_text(),
    )["decision_id"]


def begin_answer(firm: company.Company, *arguments: str) -> str:
    """Return what anna sees before she types anything."""
    words = ["answer", *arguments, "--dir", str(firm.people["anna"].folder)]
    return CliRunner().invoke(cli.main, words, catch_exceptions=False).output


def run_in_shell(command: str, before: str = "") -> list[str]:
    """Run a printed command in bash, without input; return the lines of its output."""
    program = f'keyops-agent() {{ "{sys.executable}" -m keyops_agent "$@"; }}\n{before}{command}'
    environment = {**os.environ, "PYTHONPATH": f"{CHECKOUT}/.build/collections:{CHECKOUT}/agent"}
    output = subprocess.check_output(["bash", "-c", program], env=environment, stdin=subprocess.DEVNULL, text=True)
    return output.splitlines()


def read_hint(output: str) -> str:
    """Return the one command that the output suggests."""
    (command,) = re.findall(f"{HINT}(.*)", output)
    return command


@pytest.mark.parametrize("name", ["anna's letter; $HOME.txt", "line\nbreak.txt"])
def test_the_printed_command_lists_a_whole_decision(firm: company.Company, post: Post, name: str) -> None:
    key_ids = archive_keys(firm, COUNT)
    request_release(firm, key_ids)
    (sent,) = post.letter_for("anna")
    letter = shutil.copy(sent, post.desk / name)
    output = begin_answer(firm, str(letter))
    assert output.count("and 2 more") == 3
    before = sorted(post.desk.rglob("*"))
    lines = run_in_shell(read_hint(output))
    for number, key_id in enumerate(key_ids):
        assert f"  owner{number}" in lines
        assert f"  lawsuit {number}" in lines
        assert f"  host{number}:{firm.scene.machine(f'host{number}').folder}/mail.key ({key_id[:16]})" in lines
    assert sorted(post.desk.rglob("*")) == before


def test_the_printed_command_lists_the_keys_of_a_handover(firm: company.Company, post: Post) -> None:
    key_ids = [*archive_keys(firm, COUNT), *firm.key_ids.values()]
    firm.replace("office", "anna", "dora")
    lines = run_in_shell(read_hint(begin_answer(firm, *post.letter_for("anna"))))
    assert "It concerns 8 keys of:" in lines
    assert all(key_id[:16] in "".join(lines) for key_id in key_ids)


def test_keys_from_one_location_are_listed_separately(firm: company.Company, post: Post) -> None:
    host = firm.scene.machine("laptop")
    declared = {"usage": "key_agreement", "accept_declared_usage": True}
    key_ids = []
    for number in range(COUNT):
        key_ids.append(firm.scene.generate(firm.scene.machine(f"source{number}")))
        shutil.copy(firm.scene.machine(f"source{number}").folder / "mail.key", host.folder / "mail.key")
        firm.scene.archive(host, recovery_groups=firm.groups(), item=declared)
    firm.scene.ask(host, key_ids)
    lines = run_in_shell(read_hint(begin_answer(firm, *post.letter_for("anna"))))
    assert {f"  laptop:{host.folder}/mail.key ({key_id[:16]})" for key_id in key_ids} <= set(lines)


def test_a_letter_that_shows_everything_has_no_hint(firm: company.Company, post: Post) -> None:
    request_release(firm, archive_keys(firm, 4))
    output = begin_answer(firm, *post.letter_for("anna"))
    assert "lawsuit 3" in output and HINT not in output


def test_the_printed_command_names_the_letter_on_a_server(firm: company.Company, post: Post) -> None:
    request_release(firm, archive_keys(firm, COUNT))
    post.run()
    login = post.desk / "my login.yml"
    login.write_text(f"keyops_vault: {{path: {firm.path}}}")
    letter_id = begin_answer(firm, "--vault", str(login))[:12]
    lines = run_in_shell(read_hint(begin_answer(firm, letter_id, "--vault", str(login))))
    assert all(f"  owner{number}" in lines for number in range(COUNT))


def test_waiting_letters_can_be_told_apart(firm: company.Company, post: Post, monkeypatch: pytest.MonkeyPatch) -> None:
    for key_id in archive_keys(firm, 2):
        request_release(firm, [key_id])
    post.run()
    login = post.desk / "login.yml"
    login.write_text(f"keyops_vault: {{path: {firm.path}}}")
    entries = re.split(r"(?m)^[0-9a-f]{12}  ", begin_answer(firm, "--vault", str(login)))[1:]
    assert all("asks to release all holds" in entry and "Reason: a test" in entry for entry in entries)
    assert sorted(re.findall(r"owner\d", entry) for entry in entries) == [["owner0"], ["owner1"]]
    assert "quorum" not in "".join(entries)

    later = times.now() + datetime.timedelta(days=400)
    monkeypatch.setattr(times, "now", lambda: later)
    assert begin_answer(firm, "--vault", str(login)).count("It cannot be answered: ") == 2


def test_a_long_line_counts_as_cut() -> None:
    lines = [listings.Listing("Keys:", ["a" * 1500])]
    summary = listings.summarize(lines)
    assert summary.is_cut and summary.lines[0].endswith("...")
    assert list(listings.expand(lines)) == ["Keys:", f"  {'a' * 1500}"]
