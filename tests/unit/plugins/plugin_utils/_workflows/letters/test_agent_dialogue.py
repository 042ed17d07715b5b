# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What keyops-agent shows and asks, and what it refuses before the first prompt."""

from __future__ import annotations

import datetime
import json
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from agents.post import Post
from click.testing import CliRunner
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import RequesterApproves
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from keyops_agent import answering, cli, dialogue, directory, listings, prechecks, questions, wording
from keyops_agent.certificate_names import CertificateNames


@pytest.fixture
def request_id(firm, post):
    return firm.scene.ask(firm.scene.machine("new"), [firm.key_ids["mail1"]], owner="owner")


@pytest.fixture
def letter(post, request_id):
    return Path(shutil.copy(*post.letter_for("anna"), post.desk / "anna's letter.txt"))


@pytest.fixture
def home(firm, tmp_path):
    shutil.copytree(firm.people["anna"].folder, tmp_path / "home/keyops/anna")
    return tmp_path / "home"


def run(home, *arguments, typed=()):
    text = "".join(f"{line}\n" for line in typed)
    runner = CliRunner(env={"HOME": str(home)})
    return runner.invoke(cli.main, list(map(str, arguments)), input=text, catch_exceptions=False)


def test_a_letter_alone_shows_its_deadline_and_no_stops(firm, home, letter, request_id):
    with open_vault({"path": str(firm.path)}) as vault:
        expires = stored_requests.read_verified(vault, request_id).expires
    deadline = f"Deadline: {expires[:10]} {expires[11:16]} UTC"
    before = sorted(letter.parent.iterdir())
    result = run(home, letter, typed=["No"])
    assert deadline in result.output and deadline in letter.read_text()
    assert "Whose data: unknown" in result.output and "Not verified" in result.output
    assert result.exit_code == 1 and "Stopped" in result.output and "Error" not in result.output
    assert sorted(letter.parent.iterdir()) == before
    assert "No such command" in run(home, "anwser").output
    assert "Usage" in run(home).output


def test_the_menu_answers_and_declines_where_the_reply_is_found(home, letter, request_id, monkeypatch):
    monkeypatch.setattr(dialogue, "is_terminal", lambda: True)
    declined = run(home, typed=["99", "2", shlex.quote(str(letter)), "I doubt it"])
    assert "You decline" in declined.output and list(letter.parent.glob("*.reply.txt"))

    for name in ("AppData", "Downloads"):
        (home / name).mkdir()
    attachment = shutil.copy(letter, home / "AppData")
    approved = run(home, typed=["1", attachment, spoken_code.format_code(request_id)])
    (reply,) = (home / "Downloads").iterdir()
    assert approved.exit_code == 0 and str(reply) in approved.output


def test_obstacles_are_reported_before_the_call(firm, home, letter, monkeypatch):
    def assert_refused(text, *arguments):
        result = run(home, *arguments)
        assert result.exit_code == 1 and text in result.output and "To agree" not in result.output

    assert_refused("no file can be written", letter, "--output", home / "missing")

    (home / "keyops/anna/vault.yml").write_text(f"keyops_vault: {{path: {firm.path}}}")
    letter_id = run(home, "answer").output[:12]
    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, firm.key_ids["mail1"], "it seemed to sign")
    assert_refused("is frozen: it seemed to sign", letter_id)

    (home / "keyops/anna/encryption.key").write_text("damaged")
    assert_refused("copy the files in their directory from your backup", letter)

    later = times.now() + datetime.timedelta(days=5)
    monkeypatch.setattr(times, "now", lambda: later)
    assert_refused("Ask the officer for a new letter", letter)


def log_in(firm, home):
    """Give anna direct access to the vault, as to a server; return the ID of her first letter."""
    (home / "keyops/anna/vault.yml").write_text(f"keyops_vault: {{path: {firm.path}}}")
    return run(home, "answer").output[:12]


def read_events(firm):
    with open_vault({"path": str(firm.path)}) as vault:
        return [json.loads(content) for _path, content in sorted(vault.read(vault.list("events/")).items())]


def assert_logged_early(firm, home, outcome, error_class):
    before = len(read_events(firm))
    result = run(home, log_in(firm, home))
    assert result.exit_code == 1 and "To agree" not in result.output
    (event,) = read_events(firm)[before:]
    assert (event["action"], event["outcome"]) == ("approve", outcome)
    assert event["detail"].startswith(error_class) and event["actor"].startswith("anna@")
    assert firm.key_ids["mail1"] in str(event["keys"])


def test_an_early_refusal_is_logged_and_a_stop_is_not(firm, home, letter):
    before = read_events(firm)
    assert "Stopped" in run(home, log_in(firm, home), typed=["no"]).output
    assert read_events(firm) == before

    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, firm.key_ids["mail1"], "it seemed to sign")
    assert_logged_early(firm, home, "refused", "FrozenRefused")
    (home / "keyops/anna/encryption.key").write_text("damaged")
    assert_logged_early(firm, home, "failed", "KeyUnreadable")


def test_the_requester_is_refused_early(firm, post):
    folder = firm.people["anna"].folder
    own = {"signing_key": str(folder / "signing.key"), "signing_certificate": str(folder / "signing.pem")}
    firm.scene.ask(firm.scene.machine("new"), [firm.key_ids["mail1"]], owner="owner", **own)
    anna = directory.read(folder)
    letter = answering.read_letter(post.letter_for("ben")).letter  # the officer writes none to a requester
    letter = replace(letter, to=replace(letter.to, name="anna", agent_id=anna.key_ids[0], signer_id=anna.key_ids[1]))
    with open_vault({"path": str(firm.path)}) as vault, pytest.raises(RequesterApproves, match="another agent must"):
        prechecks.require_answerable(anna, vault, letter, questions.read_question(vault, letter), may_allow_file=False)
    event = read_events(firm)[-1]
    assert (event["action"], event["outcome"]) == ("approve", "refused") and "RequesterApproves" in event["detail"]


def test_a_proof_with_a_damaged_key_still_reaches_the_officer(firm, home):
    post = Post(firm)
    (home / "keyops/anna/encryption.key").write_text("damaged")
    result = run(home, *post.letter_for("anna"), "--output", post.desk)
    assert "your reply says so" in result.output and list(post.desk.glob("*.reply.txt"))


def test_every_other_choice_of_the_menu(firm, home, letter, monkeypatch):
    monkeypatch.setattr(dialogue, "is_terminal", lambda: True)
    assert "login that the officer gives you" in run(home, typed=["1", ""]).output
    assert "is a directory, not a letter" in run(home, home / "keyops").output
    log_in(firm, home)
    for typed, exit_code, text in (
        (["no"], 1, "Stopped"),
        (["1", "", "1", "no"], 1, "Code from the requester"),
        (["3", letter], 0, "Archived from"),
        (["3", "", "1"], 0, "Archived from"),
        (["2", "", "I doubt it", "1"], 0, "Your reply is on the vault server"),
        (["4"], 0, "keys of anna work"),
        (["5", "no"], 1, "restore your keys"),
        (["5", "vera", "no"], 1, "New passphrase"),
        (["6"], 0, "Do not enrol again"),
        (["7", "no"], 1, "New passphrase"),
        (["8"], 1, ".csr is missing; copy that file"),  # only a renewal needs CSRs, which this agent lacks
    ):
        result = run(home, typed=typed)
        assert result.exit_code == exit_code and text in result.output, (typed, result.output)


def test_names_come_only_from_the_keys_own_certificate_and_are_escaped(firm, capsys):
    with open_vault({"path": str(firm.path)}) as vault:
        revisions = records.read_valid(vault, firm.key_ids.values())
    public_key = serialization.load_der_public_key(revisions[firm.key_ids["mail1"]][0].public_key)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "Berta\x1b[2J")])
    builder = x509.CertificateBuilder(subject, subject, public_key, 1, times.now(), times.now())
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.RFC822Name("b@example.com")]), False)
    certificate = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    certificates = (certificate.public_bytes(serialization.Encoding.DER), b"damaged")

    names = CertificateNames()
    names.add({key_id: [replace(series[0], certificates=certificates)] for key_id, series in revisions.items()})
    dialogue.print_lines(*listings.summarize([names.describe()]).lines)
    assert capsys.readouterr().out.endswith("not verified; unknown for 1 key): Berta\\u001b[2J / b@example.com\n")


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("signing_key: no key at /playbook/signing_key", "your signing key: no key at /playbook/signing_key"),
        ("no group has both; the playbook status lists them", "no group has both. Tell the officer"),
        ("no shares. Run the playbook agents, which writes the letters", "no shares. Tell the officer"),
        (
            "post_quantum_key: is missing. Give its path",
            "your post-quantum key is missing. Restore it from your backup",
        ),
    ],
)
def test_messages_are_reworded_for_agents(message, expected):
    assert wording.reword(message) == expected


def test_windows_commands_run_nothing_from_a_file_name():
    assert dialogue.quote_for_windows(r"C:\Müller\a.txt") == r"C:\Müller\a.txt"
    assert dialogue.quote_for_windows("anna's & ben's.txt") == "\"anna's & ben's.txt\""
    for name in ("$(calc).txt", "%PATH%.txt", "a\u201d;calc.txt"):
        assert dialogue.quote_for_windows(name) == "TYPE-THE-PATH-HERE"
