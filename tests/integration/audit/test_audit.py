# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Three SSH hosts with one of each finding planted: the audit finds exactly those, and nothing else."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path

import pytest
from agents import command
from agents.correspondence import CODE
from auditing import planted_fleet
from auditing.cbom_reader import Cbom, list_locations
from auditing.planted_fleet import CHECKOUT, PlantedFleet, run_command, run_on_host
from plays import story
from prometheus_client.parser import text_string_to_metric_families

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

AUDIT = "keyops.lifecycle.audit"


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlantedFleet]:
    run_command(CHECKOUT / "tests/fleet/down")
    try:
        yield planted_fleet.plant(tmp_path_factory.mktemp("audit"))
    finally:
        run_command(CHECKOUT / "tests/fleet/down")


@pytest.fixture(scope="module")
def first(world: PlantedFleet) -> str:
    """The first audit, which fails at ``high``; what the play printed."""
    done = world.play(AUDIT)
    text = done.stdout.decode()
    assert done.returncode == 2 and "limit high" in text, text[-4000:] + done.stderr.decode()[-2000:]
    return text


def test_exactly_what_was_planted(world: PlantedFleet, first: str) -> None:
    assert world.list_findings() == sorted(world.expected)
    # Tokens are in test_audit_tokens.py: these hosts have none. No host lies here, has lost a key, or asks for one.
    # Agents prove nothing. Banned and returned keys are in test_compromise.py, and volumes in test_disk_audit.py.
    # Incidents are in test_unfinished_incidents.py, and delivered keys in test_deliveries.py.
    assert {kind.id for kind in finding_kinds.KINDS} - {kind for kind, *dummy in world.expected} == {
        "KL025",
        "KL030",
        "KL031",
        "KL032",
        "KL033",
        "KL034",
        "KL035",
        "KL036",
        "KL037",
        "KL038",
        "KL039",
        "KL040",
        "KL041",
        "KL042",
        "KL043",
        "KL044",
        "KL045",
        "KL046",
        "KL047",
        "KL048",
        "KL049",
        "KL050",
        "KL051",
        "KL052",
        "KL053",
        "KL054",
        "KL055",
        "KL056",
        "KL057",
        "KL058",
        "KL059",
        "KL060",
        "KL061",
        "KL062",
        "KL063",
        "KL064",
        "KL065",
        "KL066",
    }
    assert "KL002" in first and "limit high" in first
    assert world.outcome["summary"]["hosts_audited"] == 3 and world.outcome["notes"] == []


def test_the_archived_key_that_signs_is_frozen_and_alarmed(world: PlantedFleet, first: str) -> None:
    with open_vault({"path": str(world.vault_path)}, check_mode=True) as vault:
        frozen = freeze_standing.find_frozen(vault, [world.ids["signs"]])[world.ids["signs"]]
        events = event_log.verify(vault).events
    assert "chains to the trust anchor CN=root" in frozen.first.evidence[0]
    alarms = [event for event in events if (event.action, event.outcome) == ("audit", "alarm")]
    assert [key_id for event in alarms for key_id, dummy in event.keys] == [world.ids["signs"]]


def test_reports_lie_beside_the_outcome(world: PlantedFleet, first: str) -> None:
    folder = world.folder / "audits"
    assert folder.stat().st_mode & 0o777 == 0o700
    assert {path.stat().st_mode & 0o777 for path in folder.glob("*.[hjs]*") if path.is_file()} == {0o600}
    run = json.loads((folder / "audit.sarif").read_text())["runs"][0]
    assert Counter(result["ruleId"] for result in run["results"]) == Counter(kind for kind, *dummy in world.expected)
    families = {
        family.name: family for family in text_string_to_metric_families((folder / "keyops_audit.prom").read_text())
    }
    assert sum(sample.value for sample in families["keyops_audit_findings"].samples) == len(world.expected)
    page = (folder / "report.html").read_text()
    kept = CHECKOUT / ".build" / "report"  # to be looked at
    kept.mkdir(parents=True, exist_ok=True)
    (kept / "planted.html").write_text(page)
    assert "/srv/signs.key" in page and "Archived key that signs" in page
    assert len(list((folder / "history").iterdir())) == 1


def test_the_cbom_has_every_key(world: PlantedFleet, first: str) -> None:
    cbom = Cbom((world.folder / "audits" / "cbom.json").read_text())
    assert not cbom.is_complete
    locations = set()
    for component in cbom.components:
        locations.update(list_locations(component))
    assert locations >= {f"{key['host']}:{key['place']}" for key in world.outcome["keys"]}
    assert cbom.find("/srv/signs.key")["id"] == world.ids["signs"]


def test_an_agent_unfreezes_a_key_by_letter(world: PlantedFleet, first: str) -> None:
    """The group's threshold is 1. What the second audit says of the key is below."""
    key_id = world.ids["real"]
    ann = story.Agent("ann", world.folder / "agents" / "ann")
    # The planted group founders is not valid.
    groups = {"keyops_recovery_groups": [{"name": "office", "threshold": 1, "agents": [ann.option()]}]}
    asked = world.play("keyops.lifecycle.agents", **groups, keyops_unfreeze=key_id, keyops_reason="it was a mistake")
    text = asked.stdout.decode()
    assert asked.returncode == 2 and "ann is asked to" in text, text[-3000:]

    answer = command.list_answer_arguments(ann.folder, world.vault_path, "unfreeze")
    assert "no input" in command.run(*answer, status=1)
    assert not list((world.vault_path.parent / "letters/inbox").iterdir())
    command.run(*answer, typed=re.findall(CODE, text)[-1:])
    world.play("keyops.lifecycle.agents", **groups)  # it stores the reply, and fails for what else was planted
    with open_vault({"path": str(world.vault_path)}, check_mode=True) as vault:
        assert not freeze_standing.find_frozen(vault, [key_id])


def test_second_audit_mends_accepts_and_alarms_no_more(world: PlantedFleet, first: str) -> None:
    with open_vault({"path": str(world.vault_path)}, check_mode=True) as vault:
        before, lifted = event_log.read_head(vault).number, not freeze_standing.find_frozen(vault, [world.ids["real"]])
    accepted = [
        {"id": "dual-usage", "host": "host1", "reason": "ticket 1", "expires": str(date.today() + timedelta(days=300))},
        {"id": "KL006", "place": "/srv/*", "reason": "ticket 2", "expires": "2020-01-01"},
    ]
    done = world.play(AUDIT, keyops_audit_fix=True, keyops_audit_accepted=accepted, keyops_audit_fail_at="never")
    assert done.returncode == 0, done.stdout.decode()[-4000:]
    text = done.stdout.decode()
    assert "/srv/open.key: 0644 root:root is now 0600 root:root" in text
    assert "/srv/owner.key: 0600 4711:root is now 0600 root:root" in text
    assert run_on_host("host1", "stat -c %a:%U /srv/open.key /srv/owner.key").split() == ["600:root", "600:root"]
    gone = {
        *([("KL029", "host1", "/srv/real.key")] if lifted else []),
        ("KL003", "host1", "/srv/open.key"),
        ("KL004", "host1", "/srv/owner.key"),
    }
    assert world.list_findings() == sorted(set(world.expected) - gone)
    rows = {row["id"]: row for row in world.outcome["findings"]}
    assert rows["KL007"]["accepted"]["reason"] == "ticket 1"
    assert rows["KL006"]["accepted"] is None and "accepted until 2020-01-01: ticket 2" in rows["KL006"]["detail"]
    head = json.loads((world.folder / "audits" / "head.json").read_text())
    assert head["number"] == before, "no new alarm, so no new event"
    assert head["missed"] == [{"number": 99, "digest": "9" * 64}], "told again until somebody acknowledges it"
    assert len(list((world.folder / "audits" / "history").iterdir())) == 3, "one more before it mended"


def test_no_private_key_leaves_its_host(world: PlantedFleet, first: str) -> None:
    for path in Path(world.folder / "audits").rglob("*"):
        assert path.is_dir() or "PRIVATE KEY-----" not in path.read_text()
