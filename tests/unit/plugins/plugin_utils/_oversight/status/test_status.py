# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ordinary mistakes, and what the status, the audit and the deposit say after each."""

import contextlib
import datetime
import shutil
import sqlite3

import pytest
from agents import company
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyopsError,
    ObjectNotFound,
    OptionError,
    RecoveryGroupError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import audit_metrics, report_page
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="firm")
def _firm(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.controller.hosts = ["mail1", "mail2"]
    firm.archive("mail1")
    return firm


def audit(firm):
    options = {"gathered": {}, "recovery_groups": firm.groups(), "expiring_within": "1d", "weak_keys": "off"}
    return firm.controller.run("fleet_audit", **options)["audit"]


def list_findings(firm):
    """Without KL036: only some of the agents have post-quantum keys."""
    return sorted(
        (row["id"], row["severity"], row["host"] or row["place"])
        for row in audit(firm)["findings"]
        if row["id"] != "KL036"
    )


def read_row(firm, host="mail1"):
    return firm.read_status()["keys"][firm.key_ids[host]]


def prove(firm, *names):
    for name in names:
        firm.people[name].prove(firm.path)


def move_clock(monkeypatch, **period):
    later = times.now() + datetime.timedelta(**period)
    monkeypatch.setattr(times, "now", lambda: later)


def test_lines_with_nothing_to_report_are_omitted(firm):
    result = firm.read_status()
    labels = [line[:17].strip() for line in result["lines"] if not line.startswith(" ")]
    assert labels == ["Vault", "Archived keys", "At risk", "Agents", "Last drill", "Next"]
    assert result["status"]["requests"] == result["status"]["holds"] == []


def test_risks_follow_proofs_and_margin(firm, monkeypatch):
    assert (read_row(firm)["margin"], read_row(firm)["risks"]) == (1, ["unproven"])
    prove(firm, "anna", "ben")
    assert (read_row(firm)["proven"], read_row(firm)["risks"], list_findings(firm)) == (["anna", "ben"], [], [])
    firm.lost = {"anna"}
    assert (read_row(firm)["proven"], read_row(firm)["risks"]) == (["ben"], ["no_margin", "unproven"])
    assert ("KL040", "high", "anna") in list_findings(firm)
    firm.lost = set()
    move_clock(monkeypatch, days=184)
    assert (read_row(firm)["recoverable"], read_row(firm)["risks"]) == (True, ["unproven"])


def test_all_agents_are_replaced_after_a_host_was_dropped(firm):
    firm.archive("mail2")
    firm.controller.hosts = ["mail1"]
    assert list_findings(firm) == [("KL039", "info", "mail2")]
    firm.members["office"] = ["dora", "emil", "nina"]
    firm.archive("mail1")
    assert list_findings(firm) == [("KL038", "critical", "mail2"), ("KL039", "info", "mail2")]
    status = firm.read_status()
    assert status["not_recoverable"] == 1 and "lifecycle.agents" in status["status"]["next"][0]["command"]
    assert read_row(firm)["recoverable"] and read_row(firm)["former_quorum"] == ["anna", "ben", "carl"]
    assert 'keyops_audit_recoverability{state="not_recoverable"} 1' in audit_metrics.render_metrics(audit(firm))
    for leaving, successor in (("anna", "dora"), ("ben", "emil"), ("carl", "nina")):
        firm.people[leaving].hand_over(firm.path, firm.people[successor])
        firm.people[successor].take_over(firm.path, firm.people[leaving])
        assert not firm.complete(agent=leaving).get("failed")
    assert firm.read_status()["not_recoverable"] == 0 and firm.recover(firm.path, "mail2", ["dora", "emil"])


def test_an_agent_who_enrols_again_is_another_agent(firm):
    firm.replace("office", "carl", "again/carl")
    assert read_row(firm)["holders"] == ["anna", "ben"]


@pytest.mark.parametrize("name", ["encryption.key", "post-quantum.key"])
@pytest.mark.parametrize("fate", ["removed", "damaged", "replaced"])
def test_a_failed_proof_cancels_the_earlier_one(firm, name, fate):
    firm.hand_over("office", "anna", "dora")
    firm.lost = {"ben"}
    prove(firm, "dora", "carl")
    path = firm.people["dora"].folder / name
    kept = path.rename(path.with_suffix(".kept"))
    if fate != "removed":
        shutil.copy(firm.people["pia"].folder / name, path)
    if fate == "damaged":
        path.write_bytes(kept.read_bytes()[:60])
    with contextlib.suppress(KeyopsError):
        assert firm.people["dora"].prove(firm.path)["opened"] == 0
    assert read_row(firm)["obstacle"] == "no_quorum"
    assert {("KL038", "critical", "mail1"), ("KL040", "high", "dora")} <= set(list_findings(firm))
    kept.rename(path)
    prove(firm, "dora")
    assert read_row(firm)["proven"] == ["dora", "carl"]


def test_without_the_signing_key_the_officer_reports_the_loss(firm):
    prove(firm, "anna", "ben")
    (firm.people["anna"].folder / "signing.key").unlink()
    with pytest.raises(KeyopsError, match=r"lost: \[anna\]"):
        prove(firm, "anna")
    firm.lost = {"anna", "ben"}
    assert (read_row(firm)["recoverable"], read_row(firm)["proven"]) == (False, [])
    with pytest.raises(RecoveryGroupError):
        firm.archive("mail2")


def test_mistyped_names_and_missing_groups_are_errors(firm):
    with pytest.raises(RecoveryGroupError, match="did you mean anna"):
        firm.controller.run("archive_status", recovery_groups=[{**firm.group("office"), "lost": ["ana"]}])
    with pytest.raises(ObjectNotFound, match="did you mean mail1"):
        firm.read_status(find="mial1")
    with pytest.raises(KeyopsError, match="did you mean anna"):
        story.Agent("ana", firm.people["anna"].folder).prove(firm.path)
    with pytest.raises(OptionError):
        firm.controller.run("archive_status")
    with pytest.raises(OptionError):
        firm.controller.run("archive_status", recovery_groups=firm.groups(), dest=str(firm.path))
    assert read_row(firm)["recoverable"]


@pytest.mark.parametrize("has_index", [True, False], ids=["with an index", "as an earlier release wrote it"])
def test_a_handover_in_the_escrow_group_outdates_the_deposit(firm, has_index):
    firm.members["notary"], firm.thresholds["notary"] = ["nina", "otto"], 2
    firm.archive("mail1")
    firm.write_deposit()
    if not has_index:
        with open_vault({"path": str(firm.path)}) as vault:
            vault.destroy(vault.list("deposits/index/"))
    assert firm.read_status()["status"]["deposits"][0]["awaiting_receipt"]
    assert firm.receive_deposit()["results"] == [] and read_row(firm)["deposits"] == {"notary": "current"}
    firm.hand_over("notary", "nina", "pia")
    assert [row["state"] for row in firm.receive_deposit()["results"]] == ["unusable"]
    assert list_findings(firm) == [("KL035", "high", "recovery group notary")]
    assert firm.write_deposit()["results"] == firm.receive_deposit()["results"] == list_findings(firm) == []
    firm.replace("notary", "otto", "emil")
    assert [row["state"] for row in firm.write_deposit()["results"]] == ["unusable"]


@pytest.mark.parametrize("prefix", ["sealed", "shares", "records"])
def test_a_damaged_archive_is_not_recoverable(firm, prefix):
    with contextlib.closing(sqlite3.connect(firm.path)) as connection:
        connection.execute("DROP TRIGGER object_keep")
        connection.execute("UPDATE object SET content = zeroblob(9) WHERE path LIKE ?", (f"{prefix}/%",))
        connection.commit()
    assert read_row(firm)["obstacle"] == "damaged" and not firm.recover(firm.path, "mail1", firm.list_present())
    assert "NOT RECOVERABLE" in "".join(firm.read_status(find=firm.key_ids["mail1"])["lines"])
    assert {"KL028", "KL019"} & {row[0] for row in list_findings(firm)}


def test_a_frozen_key_is_not_recoverable_and_its_reason_stays_text(firm):
    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, firm.key_ids["mail1"], "<b>{text}\x1b[2J")
    assert read_row(firm)["obstacle"] == "frozen" and "\x1b" not in "".join(firm.read_status()["lines"])
    opening = report_page.render_page(audit(firm), [], "Audit").split('id="overview"')[0]
    assert "&lt;b&gt;{text}" in opening
    freeze_id = read_row(firm)["freeze_id"]
    for name in ("anna", "ben"):
        firm.people[name].lift(firm.path, firm.key_ids["mail1"], freeze_id)
    assert read_row(firm)["recoverable"]


def list_open(firm, kind):
    return [(row["approved"], row["needed"], row["awaited"]) for row in firm.read_status()["status"][kind]]


def test_a_request_is_open_until_it_is_carried_out_and_a_drill_is_timed(firm, monkeypatch):
    host = firm.scene.machine("mail2")
    key_id = firm.scene.generate(host)
    firm.scene.archive(host, key_owner="drill-mail2", recovery_groups=firm.groups())
    firm.scene.requester(host)
    move_clock(monkeypatch, minutes=1)
    request_id = firm.scene.ask(host, [key_id], owner="drill-mail2")
    firm.people["anna"].approve(firm.path, request_id, "drill-mail2")
    assert list_open(firm, "requests") == [(["anna"], 1, ["ben", "carl"])]
    firm.people["ben"].approve(firm.path, request_id, "drill-mail2")
    assert list_open(firm, "requests") == [(["anna", "ben"], 0, [])]
    move_clock(monkeypatch, minutes=90)
    firm.scene.recover(host, request_id, key_id, "back.key")
    assert list_open(firm, "requests") == [] and firm.read_status()["status"]["drill"]["seconds"] == 5400


def test_a_decision_is_open_until_it_is_carried_out_or_expires(firm, monkeypatch):
    decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    firm.people["anna"].decide(firm.path, decision_id)
    firm.lost = {"carl"}
    assert list_open(firm, "decisions") == [(["anna"], 1, ["ben"])]
    firm.people["ben"].decide(firm.path, decision_id)
    firm.controller.run("key_destruction", decision_id=decision_id)
    assert list_open(firm, "decisions") == [] and read_row(firm)["obstacle"] == "destroyed"
    assert firm.read_status()["not_recoverable"] == 0
    firm.controller.run("key_hold", keys=[firm.archive("mail2")], reason="a lawsuit")
    firm.ask_decision("lift_hold", firm.key_ids["mail2"])
    assert read_row(firm, "mail2")["holds"] == ["a lawsuit"] and len(list_open(firm, "decisions")) == 1
    move_clock(monkeypatch, days=8)
    assert list_open(firm, "decisions") == []


def test_a_key_is_found_by_what_people_know_of_it(firm):
    key, certificate = (firm.directory / "mail1" / name for name in ("mail.key", "mail.pem"))
    extensions = ["-addext", "keyUsage=keyAgreement", "-addext", "subjectAltName=email:alice@example.com"]
    extensions += ["-addext", "basicConstraints=CA:FALSE"]
    subject = ["-subj", "/CN=Alice/emailAddress=old@example.com", "-set_serial", "0x0abcde"]
    host_side.openssl("req", "-x509", "-key", key, "-out", certificate, *subject, *extensions)
    key_id = firm.archive("mail1")
    firm.archive("mail2")
    printed = [
        host_side.openssl("x509", "-in", certificate, "-noout", *options).decode().strip()
        for options in (["-serial"], ["-fingerprint", "-sha1"], ["-fingerprint", "-sha256"])
    ]
    for text in ("mail1", "Alice@Example.com", "old@example.com", "\u200e0a bc de", "703710", key_id[:8], *printed):
        (row,) = firm.read_status(find=text)["results"]
        assert row["key_id"] == key_id and [event["action"] for event in row["history"]].count("archive") == 2
    assert len(firm.read_status(find="owner")["results"]) == 2


@pytest.mark.filterwarnings("ignore:Parsed a (negative )?serial number")
@pytest.mark.parametrize(
    ("serial", "texts"), [("-0x1234", ["-1234", "serial=-1234", "ed cc", "-4660"]), ("0", ["0", "serial=00"])]
)
def test_a_key_is_found_by_a_serial_number_that_is_not_positive(firm, serial, texts):
    key, certificate = (firm.directory / "mail1" / name for name in ("mail.key", "mail.pem"))
    options = ["-addext", "keyUsage=keyAgreement", "-addext", "basicConstraints=CA:FALSE", "-set_serial", serial]
    host_side.openssl("req", "-x509", "-key", key, "-out", certificate, "-subj", "/CN=Alice", *options)
    key_id = firm.archive("mail1")
    for text in texts:
        (row,) = firm.read_status(find=text)["results"]
        assert row["key_id"] == key_id and row["certificates"][0]["serial"] == texts[0]


def test_a_renamed_host_has_its_keys_after_it_has_archived(firm):
    firm.controller.hosts = ["mx1"]
    assert read_row(firm)["without_host"]
    renamed = story.Machine("mx1", firm.directory / "mail1", firm.path)
    firm.scene.archive(renamed, key_owner="owner", recovery_groups=firm.groups())
    (row,) = firm.read_status(find="mx1")["results"]
    assert (row["host"], row["without_host"], list_findings(firm)) == ("mx1", False, [])


def test_a_deposit_is_unusable_without_a_quorum_of_its_agents(firm):
    firm.members["notary"] = ["nina", "otto"]
    firm.thresholds["notary"] = 2
    firm.archive("mail1")
    firm.write_deposit()
    firm.receive_deposit()

    firm.lost.add("nina")

    assert read_row(firm)["deposits"] == {"notary": "unusable"}
