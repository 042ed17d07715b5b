# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rule ``archive_retention``: what is due, and what is not."""

from __future__ import annotations

import datetime

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import archive_findings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit.fleet_facts import (
    AuditTime,
    ObservedVault,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_loading import load_policy

KEY = "1" * 64
DISK = "luks:0f0e0d0c-0b0a-4908-8706-050403020100"
NOW = times.parse("2036-06-01T00:00:00Z")


def find(created, live=(), incomplete=(), retention="10y"):
    policy = load_policy({"usages": {"key_transport": {"archive_retention": retention}}})
    record = Record(KEY, 1, "alice", "key_transport", "rsa-3072", b"", "mail1", "/k", created)
    vault = ObservedVault(records={KEY: (record,)}, incomplete=frozenset(incomplete))
    moment = AuditTime(NOW, datetime.timedelta(days=30))
    return [finding.kind.id for finding in archive_findings.find_past_retention(vault, policy, live, moment)]


def test_what_is_due():
    assert find("2026-05-31T00:00:00Z") == ["KL034"]
    assert find("2026-06-02T00:00:00Z") == []
    assert find("2026-05-31T00:00:00Z", retention=None) == []


@pytest.mark.parametrize(
    ("unlayered", "rule", "severity"),
    [
        *(({KEY: "office"}, None, "info"), ({KEY: "office"}, "required", "medium"), ({}, "required", None)),
        *((None, None, None), (None, "allowed", None), (None, "required", "medium")),
    ],
)
def test_what_only_rsa_and_ecdh_protect(unlayered, rule, severity):
    policy = load_policy({"usages": {"key_transport": {"post_quantum_layer": rule}}})
    group = RecordedGroup("office", 2, "0" * 32, ())
    record = Record(KEY, 1, "alice", "key_transport", "rsa-3072", b"", "mail1", "/k", "", groups=(group,))
    found = list(
        archive_findings.find_keys_without_post_quantum_layer(
            ObservedVault(records={KEY: (record,)}, unlayered=unlayered), policy
        )
    )
    assert [(finding.severity or finding.kind.severity, finding.kind.id) for finding in found] == (
        [(severity, "KL036")] if severity else []
    )
    assert all("1 of 1 archived keys" in finding.detail and "mail1:/k" in finding.detail for finding in found)


@pytest.mark.parametrize("unlayered", [None, {KEY: "office"}])
def test_an_ml_kem_key_without_the_layer_is_serious_without_a_policy(unlayered):
    group = RecordedGroup("office", 2, "0" * 32, ())
    record = Record(KEY, 1, "alice", "key_transport", "ml-kem-768", b"", "mail1", "/k", "", groups=(group,))
    vault = ObservedVault(records={KEY: (record,)}, unlayered=unlayered)
    (finding,) = archive_findings.find_keys_without_post_quantum_layer(vault, None)
    assert finding.severity == "high"


@pytest.mark.parametrize("other", [{"live": [KEY]}, {"incomplete": [(KEY, 1)]}], ids=["still in use", "destroyed"])
def test_what_is_not(other):
    assert find("2016-01-01T00:00:00Z", **other) == []


@pytest.mark.parametrize(
    ("algorithm", "location", "is_breakable"),
    [("rsa-3072", "/k", True), ("x25519", "/k", True), ("x25519", DISK, False), ("ml-kem-768", "/k", False)],
)
def test_the_finding_counts_the_keys_that_no_layer_protects(algorithm, location, is_breakable):
    group = RecordedGroup("office", 2, "0" * 32, ())
    record = Record(KEY, 1, "alice", "key_transport", algorithm, b"", "mail1", location, "", groups=(group,))
    vault = ObservedVault(records={KEY: (record,)}, unlayered={KEY: "office"})
    (finding,) = archive_findings.find_keys_without_post_quantum_layer(vault, None)
    assert ("Even with the layer, 1 of them" in finding.detail) == is_breakable
