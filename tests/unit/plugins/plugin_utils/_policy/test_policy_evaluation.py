# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Judging facts: one rule at a time."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.periods import add_period
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_evaluation, policy_loading

MADE = datetime(2024, 2, 29, 12, tzinfo=UTC)


def policy(usage: str = "key_transport", **rules: object) -> policy_loading.Policy:
    return policy_loading.load_policy({"usages": {usage: rules}})


def names(violations: policy_evaluation.Violations) -> list[str]:
    return [violation.rule.rpartition(".")[2] for violation in violations]


@pytest.mark.parametrize(
    ("allowed", "word", "fits"),
    [
        (["rsa-2048+"], "rsa-2048", True),
        (["rsa-2048+"], "rsa-16384", True),
        (["rsa-2048+"], "rsa-2047", False),
        (["rsa-3072"], "rsa-4096", False),
        (["rsa-2048+"], "rsassa-pss", False),
        (["rsa-2048+"], "rsa-", False),
        (["rsa-2048+", "ml-kem-768"], "ml-kem-768", True),
        ([], "rsa-4096", False),
    ],
)
def test_algorithms(allowed: list[str], word: str, fits: bool) -> None:
    assert names(policy_evaluation.evaluate_algorithm(policy(algorithms=allowed), "key_transport", word)) == [
        "algorithms"
    ] * (not fits)


def test_a_deprecated_algorithm_is_told_and_never_refused() -> None:
    (violation,) = policy_evaluation.evaluate_algorithm(
        policy_loading.load_profile("nist-sp800-57"), "signature", "rsa-2048"
    )
    assert (violation.rule, violation.enforced, violation.severity) == (
        "usages.signature.deprecated_algorithms",
        False,
        "low",
    )
    assert "SP 800-57" in violation.source


def test_protection() -> None:
    token = policy(protection=["token"])
    assert names(policy_evaluation.evaluate_protection(token, "key_transport", "file")) == ["protection"]
    assert not policy_evaluation.evaluate_protection(token, "key_transport", "token")
    assert not policy_evaluation.evaluate_protection(token, "signature", "file")


@pytest.mark.parametrize(
    ("facts", "broken"),
    [
        ({"mode": 0o600, "owner": "root", "group": "wheel", "encrypted": True}, []),
        ({"mode": 0o644}, ["maximum_mode"]),
        ({"mode": 0o4600}, ["maximum_mode"]),
        ({"mode": 0o100600}, []),
        ({"owner": "mail"}, ["owners"]),
        ({"mode": 0o640, "group": "users"}, ["groups"]),
        ({"mode": 0o600, "group": "users"}, []),
        ({"encrypted": False}, ["encrypted_file"]),
        ({}, []),
    ],
)
def test_files(facts: dict, broken: list[str]) -> None:
    rules = {"maximum_mode": "0640", "owners": ["root"], "groups": ["mail"], "encrypted_file": "required"}
    assert names(policy_evaluation.evaluate_file(policy(**rules), "key_transport", **facts)) == broken


def test_encryption_can_be_forbidden() -> None:
    never = policy(encrypted_file="never")
    assert names(policy_evaluation.evaluate_file(never, "key_transport", encrypted=True)) == ["encrypted_file"]
    assert not policy_evaluation.evaluate_file(never, "key_transport", encrypted=False)


@pytest.mark.parametrize(
    ("rule", "archived", "broken"),
    [
        *(("required", False, True), ("required", True, False), ("allowed", False, False), ("allowed", True, False)),
        *(("never", True, True), ("never", False, False), ("required", None, False)),
    ],
)
def test_archives(rule: str, archived: bool | None, broken: bool) -> None:
    assert bool(policy_evaluation.evaluate_archive(policy(archive=rule), "key_transport", archived)) is broken


def test_an_archived_signing_key_breaks_rule_1_of_every_policy() -> None:
    (violation,) = policy_evaluation.evaluate_archive(policy(archive="required"), "signature", True)
    assert violation.severity == "critical" and "revoke" in violation.remedy


def test_recovery_groups() -> None:
    rules = {"required_recovery_groups": ["office"], "allowed_recovery_groups": ["office", "escrow"]}
    strict = policy(**rules, minimum_threshold=2, minimum_agents=3)
    assert not policy_evaluation.evaluate_recovery_groups(strict, "key_transport", [("office", 2, 3), ("escrow", 3, 5)])
    assert names(policy_evaluation.evaluate_recovery_groups(strict, "key_transport", [("friends", 1, 2)])) == [
        *("required_recovery_groups", "allowed_recovery_groups", "minimum_threshold", "minimum_agents")
    ]


def test_layers() -> None:
    groups = [("office", 2, 1), ("escrow", 2, 2)]
    assert not policy_evaluation.evaluate_post_quantum_layer(
        policy(post_quantum_layer="allowed"), "key_transport", groups
    )
    (violation,) = policy_evaluation.evaluate_post_quantum_layer(
        policy(post_quantum_layer="required"), "key_transport", groups
    )
    assert "2 agents of the recovery group escrow" in violation.text


@pytest.mark.parametrize(
    ("period", "end"),
    [
        ("1y", datetime(2025, 3, 1, 12, tzinfo=UTC)),
        ("4y", datetime(2028, 2, 29, 12, tzinfo=UTC)),
        ("365d", datetime(2025, 2, 28, 12, tzinfo=UTC)),
        ("12mo", datetime(2025, 3, 1, 12, tzinfo=UTC)),
        ("10mo", datetime(2024, 12, 29, 12, tzinfo=UTC)),
        ("2w", datetime(2024, 3, 14, 12, tzinfo=UTC)),
        ("90min", datetime(2024, 2, 29, 13, 30, tzinfo=UTC)),
        ("9999d", datetime(2051, 7, 16, 12, tzinfo=UTC)),
        ("9999y", datetime.max.replace(tzinfo=UTC)),
    ],
)
def test_periods(period: str, end: datetime) -> None:
    assert add_period(MADE, period) == end


def test_cryptoperiods() -> None:
    both = policy(originator_usage_period="1y", recipient_usage_period="2y")
    end = add_period(MADE, "1y")
    assert not policy_evaluation.evaluate_cryptoperiod(both, "key_transport", MADE, end - timedelta(seconds=1))
    assert names(policy_evaluation.evaluate_cryptoperiod(both, "key_transport", MADE, end)) == [
        "originator_usage_period"
    ]
    late = policy_evaluation.evaluate_cryptoperiod(both, "key_transport", MADE, end + timedelta(days=400))
    assert names(late) == ["originator_usage_period", "recipient_usage_period"]
    assert not policy_evaluation.evaluate_cryptoperiod(both, "key_transport", None, end)


@pytest.mark.parametrize(("seconds", "fits"), [(0, True), (1, False), (-1, True)])
def test_both_ends_belong_to_the_validity(seconds: int, fits: bool) -> None:
    end = MADE + timedelta(days=825, seconds=seconds - 1)
    violations = policy_evaluation.evaluate_certificate(
        policy_loading.load_profile("cabf-smime"), "signature", not_before=MADE, not_after=end
    )
    assert names(violations) == ["certificate_max_validity"] * (not fits)


@pytest.mark.parametrize(
    ("usage", "key_usage", "purposes", "broken"),
    [
        ("signature", ["digitalSignature", "nonRepudiation"], ["emailProtection"], []),
        ("signature", ["digitalSignature"], ["1.3.6.1.5.5.7.3.4"], []),
        ("signature", ["digitalSignature", "keyEncipherment"], ["emailProtection"], ["forbidden_key_usage"]),
        ("signature", ["nonRepudiation"], ["emailProtection"], ["required_key_usage"]),
        ("key_transport", ["keyEncipherment", "dataEncipherment"], ["emailProtection"], []),
        ("key_transport", ["keyEncipherment"], (), ["required_extended_key_usage"]),
        ("key_agreement", (), ["emailProtection"], ["required_key_usage"]),
        (
            "key_agreement",
            ["keyAgreement"],
            ["emailProtection", "2.5.29.37.0", "serverAuth"],
            ["forbidden_extended_key_usage"] * 2,
        ),
        ("signature", None, None, []),
    ],
)
def test_purposes(usage: str, key_usage: list, purposes: list, broken: list[str]) -> None:
    violations = policy_evaluation.evaluate_certificate(
        policy_loading.load_profile("cabf-smime"), usage, key_usage=key_usage, extended_key_usage=purposes
    )
    assert names(violations) == [f"certificate_{name}" for name in broken]


@pytest.mark.parametrize(
    ("key_usage", "purposes", "is_forbidden"),
    [
        (["digitalSignature", "keyEncipherment"], ["serverAuth"], True),
        (["digitalSignature", "keyAgreement"], ["1.3.6.1.5.5.7.3.2"], True),
        (["digitalSignature", "dataEncipherment"], ["serverAuth"], True),
        (["digitalSignature", "nonRepudiation"], ["serverAuth", "clientAuth"], True),
        ((), ["serverAuth"], True),
        (["digitalSignature"], ["serverAuth", "clientAuth"], False),
        (["keyEncipherment"], ["emailProtection"], False),
        (None, ["serverAuth"], False),
    ],
)
def test_key_exchange_in_tls(key_usage: list | None, purposes: list, is_forbidden: bool) -> None:
    def judge(rules: policy_loading.Policy) -> list[str]:
        return names(
            policy_evaluation.evaluate_certificate(
                rules, "authentication", key_usage=key_usage, extended_key_usage=purposes
            )
        )

    rule = "certificate_tls_key_exchange"
    assert judge(policy("authentication", **{rule: "never"})) == [rule] * is_forbidden
    assert judge(policy("authentication", **{rule: "allowed"})) == []
    assert [judge(policy_loading.load_profile(name)) for name in policy_loading.PROFILES] == [[]] * 4


def test_a_message_names_rule_value_source_and_remedy() -> None:
    (violation,) = policy_evaluation.evaluate_algorithm(
        policy_loading.load_profile("cabf-smime"), "signature", "rsa-1024"
    )
    for part in (violation.rule, "rsa-2048+", "set by cabf-smime", "section 6.1.5", violation.remedy):
        assert part in violation.message()
