# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code continues with the state that a release left (tests/released/write_state.py).

That state contains absolute paths and their digests. Each test therefore mounts its own copy at /srv, in a private
mount namespace, which requires root.
"""

from __future__ import annotations

import datetime
import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from agents import company
from agents.post import Post
from click.testing import CliRunner, Result
from cryptography import x509
from faults import outside
from issuers import authorities
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    BannedRefused,
    CertificateRefused,
    HostRefused,
    IssuerRefused,
    KeyLost,
    VaultRolledBack,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import id_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import standing
from ansible_collections.keyops.lifecycle.roles.schedule.files.keyops_job.job_files import Job
from keyops_agent import cli

from .private_mount import ROOT, mount_at_root

ARCHIVES = sorted(Path(__file__).parents[2].glob("released/state/*.tar.xz"))
#: For each step of a letter, agents who can recover the key once its procedure is complete.
QUORUMS = {
    "approve": ["anna", "ben"],
    "unfreeze": ["anna", "ben"],
    "hand_over": ["dora", "ben"],
    "take_over": ["dora", "ben"],
    "prove": ["dora", "ben"],
    "decide": ["dora", "ben"],
    "repair": ["dora", "ben"],
    "reshare": ["dora", "emil", "ben"],
    "take_new_shares": ["dora", "emil", "ben"],
}


@pytest.fixture(autouse=True, params=ARCHIVES, ids=lambda path: path.name.partition(".")[0])
def _released_state(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    subprocess.run(["tar", "--extract", "--file", request.param, "--directory", tmp_path], check=True)
    with mount_at_root(tmp_path):
        # Requests, decisions, certificates and CRLs expire.
        now = datetime.datetime.fromisoformat(read_facts(".")["written"]) + datetime.timedelta(minutes=1)
        monkeypatch.setattr(times, "now", lambda: now)
        monkeypatch.setenv("XDG_STATE_HOME", str(ROOT / "controller-state"))
        monkeypatch.delenv("KEYOPS_ID_FILE", raising=False)
        yield


def read_facts(scenario: str) -> dict:
    return json.loads((ROOT / scenario / "facts.json").read_text())


def read_company(scenario: str) -> company.Company:
    people = {path: story.Agent(Path(path).name, ROOT / "people" / path) for path in read_facts(".")["people"]}
    facts = read_facts(scenario)
    firm = company.Company(ROOT / scenario, people)
    firm.members = facts["members"]
    firm.thresholds = facts["thresholds"]
    firm.key_ids = facts["key_ids"]
    return firm


def read_post(step: str) -> Post:
    """Return the officer's state, with the codes that the release showed."""
    facts = read_facts(f"letters-{step}")
    post = Post(read_company(f"letters-{step}"))
    post.extra = facts["extra"]
    post.codes = facts["codes"]
    return post


def finish_procedure(post: Post, step: str) -> None:
    """Check that the replies in the inbox are accepted, and that the procedure then completes."""
    result = post.run()
    accepted = [line for line in result["lines"] if line.endswith(": done.")]
    assert accepted and not result["problems"], result["lines"]
    assert not list(post.inbox.iterdir())
    assert not list_letter_files(read_facts(f"letters-{step}")["letters"]) & list_letter_files(result["results"])
    post.converge()
    assert post.firm.recover(post.firm.path, "mail1", QUORUMS[step])


def list_letter_files(letters: list[dict]) -> set[str]:
    return {path for letter in letters for path in letter["files"]}


@pytest.mark.parametrize("step", QUORUMS)
def test_a_pending_letter_is_answered(step: str) -> None:
    post = read_post(step)
    letters = read_facts(f"letters-{step}")["letters"]
    assert list_letter_files(post.run()["results"]) == list_letter_files(letters)
    post.answer_all({"results": letters})
    finish_procedure(post, step)


@pytest.mark.parametrize("step", QUORUMS)
def test_a_reply_is_accepted(step: str) -> None:
    post = read_post(step)
    post.deliver(sorted((post.firm.directory / "replies").iterdir()))
    finish_procedure(post, step)


def test_a_stored_answer_is_reported() -> None:
    (letter,) = read_company("declined").read_status()["status"]["letters"]
    assert letter["agent"] == "anna"
    assert letter["state"] == "declined"
    assert letter["reason"] == "on leave"


def run_agent_command(arguments: list[str], typed: list[str]) -> Result:
    """Run keyops-agent, which must succeed, with the home directory in which vera has enrolled."""
    runner = CliRunner(env={"HOME": str(ROOT / "home"), "KEYOPS_AGENT_DIR": None})
    result = runner.invoke(cli.main, arguments, input="\n".join(typed) + "\n", catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result


def test_an_agent_directory_approves_a_recovery() -> None:
    facts = read_facts("agent")
    scene = story.Scene(ROOT / "agent")
    scene.agents = [story.Agent("vera", ROOT / "home/keyops/vera"), story.Agent("ben", ROOT / "people/ben")]
    inbox = scene.vault_path.parent / "letters/inbox"
    run_agent_command(
        ["answer", *facts["letter"], "--output", str(inbox)], [facts["request_code"], facts["passphrase"]]
    )
    host = scene.machine("mail1")
    host.run("recovery_agents", recovery_groups=scene.groups())
    scene.recover(host, facts["request_id"], facts["key_id"], "back.key")
    assert (host.folder / "back.key").read_bytes() == (host.folder / "mail.key").read_bytes()


def test_an_agent_keeps_their_keys_and_code() -> None:
    facts = read_facts("agent")
    run_agent_command(["renew"], [facts["passphrase"]])
    assert facts["agent_code"] in run_agent_command(["check"], [facts["passphrase"]]).output


def read_key_types(directory: Path) -> dict[str, tuple[str, int]]:
    """Return the algorithm and size of an agent's classical keys."""
    key_types = {}
    for kind in ("encryption", "signing", "wrapping"):
        public_key = x509.load_pem_x509_certificate((directory / f"{kind}.pem").read_bytes()).public_key()
        key_types[kind] = (type(public_key).__name__, public_key.key_size)
    return key_types


def test_enrol_keeps_its_default_directory_and_algorithms() -> None:
    """The command computes these defaults, so the recorded interface does not have them."""
    run_agent_command(["enrol", "walter"], ["public passphrase of walter"] * 2)
    assert read_key_types(ROOT / "home/keyops/walter") == read_key_types(ROOT / "home/keyops/vera")


def test_a_retire_decision_completes() -> None:
    firm = read_company("retire")
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])
    options = {"decision_id": read_facts("retire")["decision_id"], "recovery_groups": firm.groups()}
    assert firm.controller.run("key_destruction", purpose="retire", **options)["changed"]
    assert not firm.recover(firm.path, "mail1", ["anna", "ben"])
    assert firm.recover(firm.path, "mail1", ["dora", "ben"])


def test_a_certificate_of_destruction_is_recognized() -> None:
    """Any other file at that path is an error, and one that lacks a key is replaced."""
    certificate = ROOT / "destruction/certificate.json"
    released = certificate.read_bytes()
    result = read_company("destruction").controller.run(
        "key_destruction",
        decision_id=read_facts("destruction")["decision_id"],
        certificate=str(certificate),
        signing_key=str(ROOT / "people/officer.key"),
    )
    assert not result["changed"]
    assert certificate.read_bytes() == released


def test_the_deposit_index_lists_a_later_revision() -> None:
    firm = read_company("deposit")
    keys = firm.read_status()["keys"]
    assert keys[firm.key_ids["mail1"]]["deposits"] == {"notary": "current"}
    assert keys[firm.key_ids["mail2"]]["deposits"] == {"notary": "absent"}
    assert firm.recover(firm.deposit_path, "mail1", ["nina", "emil"])


def list_fields(value: object, path: str = "") -> set[str]:
    """Return the path and type of each member of a JSON value."""
    fields = {f"{path}: {type(value).__name__}"}
    if isinstance(value, dict):
        for name, member in value.items():
            fields |= list_fields(member, f"{path}/{name}")
    elif isinstance(value, list):
        for item in value:
            fields |= list_fields(item, f"{path}[]")
    return fields


def test_the_status_file_is_replaced_and_keeps_its_fields() -> None:
    path = ROOT / "deposit/status.json"
    released = json.loads(path.read_text())
    read_company("deposit").read_status()
    present = json.loads(path.read_text())
    assert present["time"] > released["time"]
    assert present["counts"].items() >= released["counts"].items()
    assert list_fields(present) >= list_fields(released)


@pytest.mark.parametrize(
    ("backup", "destination"),
    [("after-hold.db", "vault/vault.db"), ("before-hold.db", "vault/elsewhere.db")],
    ids=["the head of a location", "the head of all copies"],
)
def test_known_heads_reveal_a_restored_backup(backup: str, destination: str) -> None:
    firm = read_company("heads")
    options = {"key_ids": [firm.key_ids["mail1"]], "reason": "a test", "recovery_groups": firm.groups()}
    firm.controller.vault_path = shutil.copy(firm.directory / backup, firm.directory / destination)
    with pytest.raises(VaultRolledBack):
        firm.controller.run("key_compromise", **options)


def test_the_id_file_is_continued_and_read_by_a_job() -> None:
    path = ROOT / "controller-state/keyops-controller/ids.jsonl"
    released = path.read_text()
    id_file.record("recovery_request", "mail1", {"request_id": "0" * 64}, False)
    assert path.read_text().startswith(released)
    assert json.loads(path.read_text().removeprefix(released)).keys() >= {"format", "time", "module", "host"}

    directory = str(path.parents[1])
    job = Job({"name": path.parent.name, "state_dir": directory, "log_dir": directory, "metrics_dir": directory})
    job.statistics_file.write_text("{}")
    assert job.read_statistics()["log"]["head"] == read_facts("heads")["head"]


@pytest.fixture(name="fleet")
def _fleet() -> story.Scene:
    return story.Scene(ROOT / "fleet", [story.Agent(name, ROOT / "people" / name) for name in ("anna", "ben")])


def test_a_receipt_reveals_a_lost_key_without_the_vault(fleet: story.Scene) -> None:
    host = fleet.machine("mail1")
    key = host.folder / "mail.key"
    key.unlink()
    with pytest.raises(KeyLost):
        host.run("private_key", keys=[{"key": str(key), "usage": "key_agreement", "algorithm": "ec-p256"}], vault=None)


def test_the_status_shows_what_a_recorded_incident_still_lacks(fleet: story.Scene) -> None:
    controller = fleet.machine("controller")
    controller.hosts = ["rebuilt"]  # its key was registered in the second of its rebuilding, so it may be a new one
    rows = controller.run("archive_status", recovery_groups=fleet.groups())["status"]["next"]
    revocation, rebuilding = (row["command"] for row in rows if row["text"].startswith("Unfinished"))
    assert f"keyops_compromised_keys={outside.key_id(fleet.folder / 'stolen/unrevoked.key')} " in revocation
    assert "keyops_compromised_host=stolen " in rebuilding


def test_a_ban_applies_on_another_host(fleet: story.Scene) -> None:
    host = fleet.machine("other")
    shutil.copy(fleet.folder / "stolen/revoked.key", host.folder)
    with pytest.raises(BannedRefused):
        fleet.generate(host, "revoked.key", "authentication")


def test_a_ban_names_its_compromised_host(fleet: story.Scene) -> None:
    with story.open_vault({"path": str(fleet.vault_path)}, True) as vault:
        assert sorted(standing.list_banned_with_host(vault, "stolen")) == read_facts("fleet")["banned"]


@pytest.mark.parametrize(("host", "state"), [("stolen", "compromised .*a theft"), ("retired", "retired .*end of life")])
def test_a_host_stays_out_of_service(fleet: story.Scene, host: str, state: str) -> None:
    with pytest.raises(HostRefused, match=f"is {state}"):
        fleet.generate(fleet.machine(host), "new.key")


def test_a_rebuilt_host_stays_in_service(fleet: story.Scene) -> None:
    assert fleet.generate(fleet.machine("rebuilt"), "new.key")


def test_a_compromise_continues_with_the_unrevoked_certificate(fleet: story.Scene) -> None:
    """Only the vault's notes have the certificates of this host, and the revocation of one."""
    result = fleet.machine("controller").run(
        "key_compromise", host="stolen", reason="a theft", recovery_groups=fleet.groups()
    )
    assert not result["changed"]
    assert result["key_ids"] == read_facts("fleet")["banned"]
    assert result["to_revoke"] == [(fleet.folder / "stolen/unrevoked.pem").read_text()]


def test_a_replaced_key_is_recognized(fleet: story.Scene) -> None:
    host = fleet.machine("web2")
    key = shutil.copy(host.folder / "backup.key", host.folder / "www.key")
    result = host.run("private_key", keys=[{"key": str(key), "usage": "authentication", "algorithm": "ec-p256"}])
    assert "replaced by a rotation" in " ".join(result["warnings"])

    options = {"key_ids": [read_facts("fleet")["replaced"]], "reason": "a test", "recovery_groups": fleet.groups()}
    report = fleet.machine("controller").run("key_compromise", **options)
    assert f"web2:{key}" in " ".join(report["lines"])


def test_an_installed_certificate_keeps_its_issuer(fleet: story.Scene) -> None:
    host = fleet.machine("web1")
    item = read_facts("fleet")["certificates"]["loaded"]
    item["issuer_id"] = "second CA"
    result = host.run("key_certificate", keys=[item])
    assert not result["changed"]
    assert "from the issuer first CA" in " ".join(result["warnings"])


def test_a_refused_certificate_is_not_ordered_again(fleet: story.Scene) -> None:
    host = fleet.machine("web1")
    (refused,) = host.folder.glob("state/refused/*.pem")
    serial = refused.name.partition("-")[0]
    with pytest.raises(CertificateRefused, match=serial):
        host.run("key_certificate", check_mode=True, keys=[read_facts("fleet")["certificates"]["refused"]])


def test_only_services_that_were_not_notified_are_pending() -> None:
    result = host_side.run_flow("key_services", **read_facts("fleet")["services"])
    pending = {Path(row["key"]).stem: row["pending"] for row in result.results}
    assert pending == {"loaded": False, "pending": True}


def verify_with_crl(certificate: Path, crl: Path) -> str:
    options = ["-crl_check", "-CRLfile", str(crl), "-attime", str(int(times.now().timestamp()))]
    return authorities.verify_with_openssl(ROOT / "fleet/ca/ca.pem", certificate.read_text(), *options)


@pytest.mark.parametrize("has_crl", [True, False], ids=["after the released CRL", "from the records alone"])
def test_a_new_crl_has_the_old_revocations(fleet: story.Scene, has_crl: bool) -> None:
    (crl,) = fleet.folder.glob("ca/ca-records/*/crl.pem")
    if not has_crl:
        crl.unlink()
        crl.with_suffix(".der").unlink()
    certificate = (fleet.folder / "stolen/unrevoked.pem").read_text()
    host_side.run_flow("revoked_certificates", certificates=[certificate], **read_facts("fleet")["ca"])
    for name in ("stolen/revoked.pem", "retired/www.pem", "stolen/unrevoked.pem"):
        assert "certificate revoked" in verify_with_crl(fleet.folder / name, crl)
    assert "OK" in verify_with_crl(fleet.folder / "web1/loaded.pem", crl)
    text = host_side.openssl("crl", "-in", crl, "-noout", "-text").decode()
    assert text.count("Key Compromise") == 1
    assert text.count("Cessation Of Operation") == 2


def test_the_ca_refuses_a_key_that_it_revoked_as_compromised(fleet: story.Scene) -> None:
    csr = (fleet.folder / "stolen/revoked.csr").read_text()
    with pytest.raises(IssuerRefused, match="revoked as compromised"):
        host_side.run_flow("signed_certificates", requests=[csr], days=7, **read_facts("fleet")["ca"])
