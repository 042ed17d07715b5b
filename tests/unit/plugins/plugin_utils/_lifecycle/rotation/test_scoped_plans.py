# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table in the docstring of key_plans.py under each scope, and the upkeep that a scope leaves out."""

from __future__ import annotations

import datetime
from dataclasses import dataclass, replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.key_facts import (
    Criteria,
    HostFacts,
    InstalledCertificate,
    KeyOptions,
    Successor,
    VaultFacts,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import key_plans
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import SCOPES, KeyPlan

NOW = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
DAY = datetime.timedelta(days=1)
OPTIONS = KeyOptions("/k/mail.key", "ec-p256", "/k/mail.pem", can_certify=True, is_archived=True)
CURRENT = HostFacts("old", "ec-p256", "key_agreement", NOW - DAY, InstalledCertificate(NOW - DAY, NOW + 89 * DAY))
EXPIRING = replace(CURRENT, certificate=InstalledCertificate(NOW - 80 * DAY, NOW + 10 * DAY))
VANISHED = HostFacts(None, has_public_files=True)
SUCCESSOR = Successor("new", "ec-p256", NOW - DAY)
ARCHIVED = VaultFacts(has_record=True)
BANNED = replace(ARCHIVED, banned=NOW)
REPLACES_LOST = replace(OPTIONS, replaces_lost=True)


@dataclass(frozen=True)
class Key:
    host: HostFacts
    options: KeyOptions = OPTIONS
    vault: VaultFacts = ARCHIVED

    def plan(self, scope: str) -> KeyPlan:
        return key_plans.plan_key(self.options, self.host, self.vault, Criteria(NOW), SCOPES[scope])

    def list_actions(self, scope: str) -> str:
        return " ".join(action.name for action in self.plan(scope).actions)


GENERATED = "GENERATE ARCHIVE REQUEST SERVE"
LOST = "REPORT_LOSS ARCHIVE REQUEST SERVE"
KEPT = "PROTECT ARCHIVE REQUEST SERVE"
#: Each key, and its actions under apply, provision and rotate.
TABLE = {
    "new": (Key(HostFacts(None)), GENERATED, GENERATED, ""),
    "staged": (Key(replace(VANISHED, is_staged=True)), GENERATED, GENERATED, ""),
    "vanished": (Key(VANISHED), LOST, LOST, ""),
    "vanished, lost: replace": (Key(VANISHED, REPLACES_LOST), GENERATED, GENERATED, ""),
    "vanished, banned": (Key(VANISHED, vault=VaultFacts(was_banned=True)), GENERATED, GENERATED, ""),
    "vanished, regenerate: always": (Key(VANISHED, replace(OPTIONS, is_always_regenerated=True)), LOST, GENERATED, ""),
    "vanished, with a successor": (
        Key(replace(VANISHED, successor=SUCCESSOR), REPLACES_LOST),
        "GENERATE ARCHIVE",
        GENERATED,
        "",
    ),
    "delivered": (Key(replace(VANISHED, is_delivered=True)), "", "", ""),
    "current": (Key(CURRENT), KEPT, KEPT, "SERVE"),
    "not to be archived": (
        Key(CURRENT, replace(OPTIONS, is_archived=False)),
        "PROTECT REQUEST SERVE",
        "PROTECT REQUEST SERVE",
        "SERVE",
    ),
    "uncertified": (Key(replace(CURRENT, certificate=None)), KEPT, KEPT, "SERVE CERTIFY"),
    "to renew": (
        Key(EXPIRING, replace(OPTIONS, reuse_key=True)),
        "PROTECT ARCHIVE SERVE CERTIFY",
        KEPT,
        "SERVE CERTIFY",
    ),
    "to renew by hand": (
        Key(EXPIRING, replace(OPTIONS, reuse_key=True, can_certify=False)),
        "PROTECT ARCHIVE SERVE",
        KEPT,
        "SERVE",
    ),
    # A rotation archives the key that it replaces, and the item may describe the successor.
    "due": (Key(EXPIRING), "SERVE PREPARE", KEPT, "SERVE PREPARE"),
    "due, with another mode": (
        Key(replace(EXPIRING, has_other_protection=True)),
        "PROTECT SERVE PREPARE",
        KEPT,
        "SERVE PREPARE",
    ),
    "banned, with another mode": (
        Key(replace(CURRENT, has_other_protection=True), vault=BANNED),
        "SERVE PREPARE",
        KEPT,
        "SERVE PREPARE",
    ),
    "with a successor": (Key(replace(EXPIRING, successor=SUCCESSOR)), "SERVE SWITCH", KEPT, "SERVE SWITCH"),
    "banned, with an older successor": (
        Key(replace(CURRENT, successor=SUCCESSOR), vault=BANNED),
        "SERVE DISCARD",
        KEPT,
        "SERVE DISCARD",
    ),
    "switched": (Key(replace(CURRENT, is_switched=True)), "ARCHIVE REQUEST SERVE FINISH", KEPT, "SERVE FINISH"),
    "due, but blocked": (Key(replace(EXPIRING, obstacle="it is a link")), "ARCHIVE SERVE", KEPT, "SERVE"),
}
KEYS = {name: row[0] for name, row in TABLE.items()}


@pytest.mark.parametrize(("key", "apply", "provision", "rotate"), TABLE.values(), ids=TABLE)
def test_the_actions_of_a_key(key, apply, provision, rotate):
    assert [key.list_actions(scope) for scope in ("apply", "provision", "rotate")] == [apply, provision, rotate]


@pytest.mark.parametrize(
    ("name", "scopes"),
    [
        ("new", []),
        ("vanished", ["apply", "provision", "rotate"]),
        ("vanished, lost: replace", ["rotate"]),
        ("to renew by hand", ["apply", "rotate"]),
        ("due, but blocked", ["apply", "rotate"]),
    ],
)
def test_the_scopes_under_which_a_key_has_a_problem(name, scopes):
    assert [scope for scope in SCOPES if KEYS[name].plan(scope).problem] == scopes


def test_a_run_without_renewals_keeps_the_reasons_for_its_advice():
    assert KEYS["due"].plan("provision").reasons == KEYS["due"].plan("rotate").reasons != ()


@pytest.mark.parametrize(
    ("key", "left_out"),
    [
        (Key(CURRENT), []),
        (Key(replace(CURRENT, has_other_protection=True)), ["PROTECT"]),
        (Key(CURRENT, vault=VaultFacts()), ["ARCHIVE"]),
        (Key(replace(CURRENT, has_receipt=True), vault=VaultFacts()), []),
        (Key(replace(CURRENT, request_difference="it lacks a name")), ["REQUEST"]),
        (Key(replace(EXPIRING, request_difference="it lacks a name"), vault=VaultFacts()), []),
        (Key(replace(CURRENT, has_outdated_services=True)), []),
    ],
)
def test_only_rotate_leaves_out_upkeep_and_names_only_known_differences(key, left_out):
    assert [upkeep.step.name for upkeep in key.plan("rotate").left_out] == left_out
    assert key.plan("apply").left_out == key.plan("provision").left_out == ()


@pytest.mark.parametrize(
    ("is_absent", "is_pattern", "upkeep"),
    [(True, False, "REMOVE"), (False, True, "ARCHIVE"), (False, False, GENERATED)],
)
def test_the_upkeep_of_an_item_without_an_observed_key(is_absent, is_pattern, upkeep):
    for name, scope in SCOPES.items():
        steps = [step.name for step in key_plans.plan_unexamined_item(is_absent, is_pattern, scope)]
        assert steps == [step for step in upkeep.split() if name != "rotate" or step == "SERVE"]
