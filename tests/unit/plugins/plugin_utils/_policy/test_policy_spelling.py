# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Policies as people type them."""

from __future__ import annotations

import copy

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import (
    policy_evaluation,
    policy_loading,
    policy_schema,
    policy_spelling,
)


def load(text: str) -> policy_loading.Policy:
    return policy_loading.load_policy(yaml.safe_load(text))


@pytest.mark.parametrize(
    ("rule", "typed", "expected"),
    [
        ("algorithms", "RSA-3072", ("rsa-3072",)),
        ("algorithms", "[RSA 3072 +, RSA7680, ML_KEM_768]", ("rsa-3072+", "rsa-7680", "ml-kem-768")),
        ("deprecated_algorithms", "'RSA-1024, rsa2048'", ("rsa-1024", "rsa-2048")),
        ("protection", "Token", ("token",)),
        ("archive", "Required", "required"),
        ("archive", "yes", "required"),
        ("archive", "false", "never"),
        ("export", "Never", "never"),
        ("owners", "Mail_User", ("Mail_User",)),
        ("required_recovery_groups", "['Legal, Oslo']", ("Legal, Oslo",)),
        ("minimum_threshold", "'3'", 3),
        ("maximum_mode", "640", "0640"),
        ("maximum_mode", "0640", "0640"),
        ("maximum_mode", "0777", "0777"),
        ("maximum_mode", "'600'", "0600"),
        ("originator_usage_period", "2 years", "2y"),
        ("certificate_max_validity", "398 Days", "398d"),
        ("certificate_required_key_usage", "Key Encipherment", ("keyEncipherment",)),
        ("certificate_required_extended_key_usage", "[email-protection, 1.2.3]", ("emailProtection", "1.2.3")),
        ("certificate_forbidden_extended_key_usage", "anyextendedkeyusage", ("anyExtendedKeyUsage",)),
    ],
)
def test_a_value_is_read_as_in_other_options(rule: str, typed: str, expected: object) -> None:
    for definition in (typed, f"{{value: {typed}}}"):
        policy = load(f"usages: {{key-transport: {{{rule}: {definition}}}}}")
        assert policy.get_rules("key_transport")[rule].value == expected


def test_the_other_fields_and_their_effect() -> None:
    document = yaml.safe_load(
        """
        version: '1'
        extends: NIST SP800-57
        all_usages:
          algorithms: {value: [P-256, secp384r1], severity: Critical, enforce: 'no'}
        """
    )
    before = copy.deepcopy(document)
    policy = policy_loading.load_policy(document)
    assert document == before and "nist-sp800-57" in policy.origins
    assert not policy_evaluation.evaluate_algorithm(policy, "signature", "ec-p384")
    (violation,) = policy_evaluation.evaluate_algorithm(policy, "signature", "ec-p521")
    assert (violation.severity, violation.enforced) == ("critical", False)
    assert policy_loading.load_policy("CNSA-2.0").name == "cnsa-2.0"


@pytest.mark.parametrize("name", ["Müller & Söhne (PKI), v2/2026", "鍵ポリシー", "x" * 200, "2026", "2026-01-31"])
def test_any_name(name: str) -> None:
    assert load(f"extends: default\nname: {name}").name == name
    assert load(f"extends: default\nname: >\n  {name}\n").name == name


@pytest.mark.parametrize("section", ["all_usages: {%s}", "usages: {Certificate-Signing: {%s}}"])
@pytest.mark.parametrize("rule", ["archive: true", "archive: Allowed", "archive: {value: 'yes'}", "export: ALLOWED"])
def test_no_spelling_releases_a_signing_key(section: str, rule: str) -> None:
    with pytest.raises(PolicyError, match="never"):
        load(section % rule)


@pytest.mark.parametrize(
    "rule",
    [
        "archive_retention: 18m",
        "archive_retention: 730",
        "maximum_mode: 500",
        "algorithms: ''",
        "algorithms: P-256+",
        "encrypted_file: false",
        "owners: 0",
        "minimum_agents: 2.5",
    ],
)
def test_an_ambiguous_value_is_refused_at_its_place(rule: str) -> None:
    with pytest.raises(PolicyError, match=rf"^policy\.all_usages\.{rule.partition(':')[0]}"):
        load(f"all_usages: {{{rule}}}")


def test_two_spellings_of_a_usage_do_not_hide_each_other() -> None:
    with pytest.raises(PolicyError, match=r"^policy\.usages\.key_transport: occurs twice"):
        load("usages: {key-transport: {archive: required}, key_transport: {protection: token}}")


@pytest.mark.parametrize("name", policy_loading.PROFILES)
def test_the_standard_spelling_is_unchanged(name: str) -> None:
    document = policy_loading.read_profile(name)
    assert policy_spelling.normalize(document, policy_schema.read_schema()) == (document, [])
