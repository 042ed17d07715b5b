# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status, the audit and the reports know delivered certificates, people and recoveries."""

from __future__ import annotations

import datetime
import shlex
from dataclasses import replace

import pytest
from auditing import gathered_facts
from rotation.removal_site import Site, advance_clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.audit_junit import stream_junit
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.audit_metrics import render_metrics
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.report_page import render_page
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    departures,
    freezes,
    person_notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import (
    KEY_COMPROMISE,
    Cause,
    DeliveredKey,
    Delivery,
    Order,
    Person,
    Revocation,
    Stage,
)

DAY = 86400


@pytest.fixture(name="site")
def _site(tmp_path):
    site = Site(tmp_path)
    site.firm.controller.hosts = site.host.hosts
    return site


def deliver(site, name, is_removed=True):
    """Deliver a key of "owner" with a certificate for 20 days, and return its ID."""
    site.keys.clear()
    item = site.declare(name)
    key_id = site.generate()
    item["certificate"] = str(site.key_dir / f"{name}.pem")
    site.certify(item["key"], site.key_dir / f"{name}.pem", "keyAgreement")
    site.provision()
    (site.directory / "owner.p12").unlink(missing_ok=True)
    exports, rows = site.export(item)
    if is_removed:
        site.remove_delivered(exports, rows)
    return key_id


def build_person(person_id, **changes):
    """Return a person who has taken a key with a certificate for 360 days; ``changes`` apply to that delivery."""
    now = times.format_time(times.now())
    end = times.format_time(times.now() + datetime.timedelta(days=360))
    digest = canonical.hash_bytes(person_id.encode())
    key = DeliveredKey(digest, "mail", "key_agreement", digest=digest, not_before=now, not_after=end)
    delivery = Delivery(1, Cause.JOINED, Stage.TAKEN, "mail1", "token", now, now, keys=(key,))
    return Person(person_id, station="mail1", entries=("mail",), deliveries=(replace(delivery, **changes),))


def store(site, *people):
    with site.open_vault() as vault:
        person_notes.add(vault, people)


def audit(site, gathered=None):
    options = {"gathered": gathered or {}, "weak_keys": "off", "recovery_groups": site.firm.groups()}
    return site.firm.controller.run("fleet_audit", **options)["audit"]


def list_findings(outcome, kind):
    return [(row["place"], row["severity"]) for row in outcome["findings"] if row["id"] == kind]


def read_counts(site):
    counts = site.firm.read_status()["status"]["delivered"]["counts"]
    return {state: count for state, count in counts.items() if count}


def list_people_steps(site):
    steps = site.firm.read_status()["status"]["next"]
    return [step for step in steps if "keyops.lifecycle.people" in (step["command"] or "")]


@pytest.mark.parametrize(
    ("days", "state", "severities"),
    [(0, "valid", []), (14, "due", ["low"]), (18, "overdue", ["medium"]), (21, "expired", ["high"])],
)
def test_an_exported_certificate_is_followed_until_it_has_expired(site, monkeypatch, days, state, severities):
    deliver(site, "first")
    advance_clock(monkeypatch, days * DAY)
    assert read_counts(site) == {state: 1}
    assert ("Deliver new keys to owner" in " ".join(site.firm.read_status()["lines"])) == bool(severities)
    assert ("KL059" in [row["id"] for row in site.firm.read_status()["findings"]]) == (state == "expired")
    outcome = audit(site)
    assert list_findings(outcome, "KL059") == [("key of owner", severity) for severity in severities]
    assert f'keyops_audit_delivered_certificates{{state="{state}"}} 1\n' in render_metrics(outcome)


def test_an_exported_key_with_a_frozen_archive_needs_a_successor(site):
    key_id = deliver(site, "first")
    with site.open_vault() as vault:
        freezes.freeze(vault, key_id, "it signs")
    assert read_counts(site) == {"unrecoverable": 1}
    assert "Deliver new keys to owner" in " ".join(site.firm.read_status()["lines"])


def test_a_key_that_stays_on_its_host_is_not_delivered(site):
    deliver(site, "first", is_removed=False)
    assert read_counts(site) == {}


def test_a_successor_takes_the_place_of_a_banned_export(site):
    first = deliver(site, "first")
    site.compromise(key_ids=[first])
    assert read_counts(site) == {"banned": 1}
    assert list_findings(audit(site), "KL059") == [("key of owner", "high")]
    deliver(site, "second")
    assert not list_findings(audit(site), "KL059")
    assert read_counts(site) == {"valid": 1}


def test_an_export_is_no_reminder_once_its_owner_is_a_person_with_a_key(site, monkeypatch):
    deliver(site, "first")
    store(site, replace(build_person("17"), former_owners=("Owner",)))
    advance_clock(monkeypatch, 21 * DAY)
    assert read_counts(site) == {"valid": 1}


def test_those_who_have_left_need_no_keys(site, monkeypatch):
    deliver(site, "first")
    store(site, replace(build_person("17"), left="2020-01-01"), build_person("Bob"))
    with site.open_vault() as vault:
        for owner in ("owner", "bob"):
            departures.add_state(vault, owner, departures.LEFT, "a test")
    advance_clock(monkeypatch, 400 * DAY)
    assert read_counts(site) == {}
    assert [row["state"] for row in audit(site)["people"]] == ["left", "left"]


@pytest.mark.parametrize(("days", "state", "count"), [(335, "due", 0), (350, "overdue", 1), (361, "expired", 1)])
def test_a_person_is_named_only_if_the_nightly_run_is_late(site, monkeypatch, days, state, count):
    store(site, build_person("17"))
    advance_clock(monkeypatch, days * DAY)
    assert read_counts(site) == {state: 1}
    assert len(list_people_steps(site)) == len(list_findings(audit(site), "KL059")) == count


def test_many_people_take_as_many_lines_as_a_few(site, monkeypatch):
    store(site, *(build_person(str(number)) for number in range(60)))
    advance_clock(monkeypatch, 361 * DAY)
    lines = site.firm.read_status()["lines"]
    assert len(lines) < 25 and "60 expired" in " ".join(lines)
    page = render_page(audit(site), [], "title")
    assert page.count('data-kind="KL059"') == 1 and "<summary>60 findings</summary>" in page


def test_unfinished_deliveries_revocations_and_withdrawals_share_one_command(site):
    unrevoked = replace(build_person("bob"), revocations=(Revocation("0" * 64, KEY_COMPROMISE),))
    store(site, build_person("ann", stage=Stage.STARTED), unrevoked, build_person("cy", waiting=("/file",)))
    with site.open_vault() as vault:
        departures.add_state(vault, "cy", departures.LEFT, "a test")
    (step,) = list_people_steps(site)
    assert all(text in step["text"] for text in ("new keys to ann", "certificates of bob", "pages of cy"))


@pytest.mark.parametrize(
    ("reason", "variable"),
    [("T1", "keyops_reason=T1"), ("a b", '{"keyops_reason": "a b"}'), ("{{ 1 }}", "keyops_reason=REASON")],
)
def test_a_history_is_continued_with_the_command_of_its_order(site, reason, variable):
    key_id = site.firm.archive("mail1")
    site.firm.scene.ask(site.host, [], "owner", keys=[{"key_id": key_id, "key": f"{site.key_dir}/token/old.key"}])
    person = build_person("17")
    history = replace(person.deliveries[0], number=2, cause=Cause.HISTORY, stage=Stage.STARTED)
    order = Order(Cause.LOST_DEVICE, reason, history.created)
    store(site, replace(person.with_delivery(history), orders=(order,)))
    (review,) = [step for step in site.firm.read_status()["status"]["next"] if "review request" in step["text"]]
    assert review["command"] is None
    for agent in ("anna", "ben"):
        (request,) = site.firm.read_status()["status"]["requests"]
        site.firm.people[agent].approve(site.firm.path, request["id"], "owner")

    (step,) = list_people_steps(site)
    assert shlex.split(step["command"])[-4:] == ["-e", "keyops_people_lost_device=17", "-e", variable]
    assert "lifecycle.recover" not in " ".join(site.firm.read_status()["lines"])


@pytest.mark.parametrize(
    ("owner", "has_destination", "playbook"),
    [
        ("listed", False, "recover_data"),
        ("former", False, "recover_data"),
        ("departed", False, "recover_data"),
        ("listed", True, "recover"),
        ("other", False, "recover"),
    ],
)
def test_a_persons_request_without_destinations_leads_to_recover_data(site, owner, has_destination, playbook):
    key = {"key_id": site.firm.archive("mail1")}
    if has_destination:
        key["key"] = f"{site.key_dir}/old.key"
    site.firm.scene.ask(site.host, [], "owner", keys=[key])
    if owner == "listed":
        store(site, build_person("Owner"))
    elif owner == "former":
        store(site, replace(build_person("17"), former_owners=("owner",)))
    elif owner == "departed":
        with site.open_vault() as vault:
            departures.add_state(vault, "owner", departures.LEFT, "left")
    (request,) = site.firm.read_status()["status"]["requests"]
    for agent in ("anna", "ben"):
        site.firm.people[agent].approve(site.firm.path, request["id"], "owner")

    (step,) = [step for step in site.firm.read_status()["status"]["next"] if request["id"][:8] in step["text"]]
    assert f"keyops.lifecycle.{playbook}" in shlex.split(step["command"])


def test_the_request_of_a_forgotten_history_does_not_lead_to_recover(site):
    key = {"key_id": site.firm.archive("mail1"), "key": f"{site.key_dir}/people/work/forgotten/old.key"}
    site.firm.scene.ask(site.host, [], "owner", keys=[key])
    store(site, build_person("17"))
    (request,) = site.firm.read_status()["status"]["requests"]
    for agent in ("anna", "ben"):
        site.firm.people[agent].approve(site.firm.path, request["id"], "owner")

    assert "lifecycle.recover" not in " ".join(site.firm.read_status()["lines"])


def test_a_departure_from_the_list_is_finished_by_the_playbook_people(site):
    store(site, replace(build_person("Ann"), left="2020-01-01"), build_person("bob"))
    with site.open_vault() as vault:
        for owner in ("ann", "bob"):
            departures.set_unfinished(vault, owner, True)
    by_list, by_hand = site.firm.read_status()["status"]["next"][:2]
    assert by_list["command"].endswith("keyops.lifecycle.people")
    assert "keyops.lifecycle.compromise" in by_hand["command"]


def test_waiting_files_are_named_after_two_weeks_unless_they_are_gone(site, monkeypatch):
    file, page, unmounted = (str(site.key_dir / name) for name in ("17.p12", "17.txt", "share/18.p12"))
    (site.key_dir / "17.txt").touch()
    ready = build_person("17", stage=Stage.READY, file=file, page=page, waiting=(file, page))
    store(site, ready, build_person("18", stage=Stage.READY, file=unmounted, waiting=(unmounted,)))
    advance_clock(monkeypatch, 13 * DAY)
    assert list_findings(audit(site), "KL060") == []

    advance_clock(monkeypatch, 2 * DAY)
    assert len(list_findings(audit(site), "KL060")) == 3
    search = {"paths": [str(site.key_dir)]}
    scan = site.host.run("private_key_info", search=search, volumes={}, _people=True)
    assert list_findings(audit(site, {"mail1": scan}), "KL060") == [(page, "low"), (unmounted, "low")]


def test_only_a_waiting_file_may_be_readable_by_its_group(site):
    modes = {"/files/1.p12": "0640", "/files/2.p12": "0644", "/files/3.p12": "0660"}
    store(site, *(build_person(path[7], stage=Stage.READY, file=path, waiting=(path,)) for path in modes))
    station, other = gathered_facts.Host(), gathered_facts.Host()
    for path, mode in {**modes, "/files/unknown.p12": "0640"}.items():
        station.key(path, mode=mode)
    other.key("/files/1.p12", mode="0640")

    findings = audit(site, {"mail1": station.result(), "mail2": other.result()})["findings"]

    assert {(row["host"], row["place"]) for row in findings if row["id"] == "KL003"} == {
        ("mail1", "/files/2.p12"),
        ("mail1", "/files/3.p12"),
        ("mail1", "/files/unknown.p12"),
        ("mail2", "/files/1.p12"),
    }


def test_a_recovery_is_listed_with_its_owner_reason_and_agents(site):
    key_id = site.firm.archive("mail1")
    site.firm.scene.ask(site.host, [key_id], "owner", reason="never approved")
    site.recover(key_id, ("anna", "carl"))
    outcome = audit(site)
    (row,) = outcome["recoveries"]
    assert (row["key_owner"], row["key_ids"], row["host"], row["reason"]) == ("owner", [key_id], "new", "a test")
    assert row["approved_by"] == ["anna", "carl"] and row["requested_by"] and row["requested"] <= row["completed"]
    assert "anna, carl" in render_page(outcome, [], "title")


def test_text_from_the_list_stays_text(site, monkeypatch):
    text = '<img src=x>"\x1b[2J'
    store(site, replace(build_person(text), name=text, addresses=(text,)))
    advance_clock(monkeypatch, 361 * DAY)
    outcome = audit(site)
    page = render_page(outcome, [], "title")
    assert "&lt;img src=x&gt;" in page and "img" not in render_metrics(outcome)
    for report in (page, "".join(stream_junit(outcome))):
        assert "<img" not in report and "\x1b" not in report
    assert "\x1b" not in "".join(site.firm.read_status()["lines"])
