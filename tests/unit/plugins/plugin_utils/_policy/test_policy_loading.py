# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Policies and their profiles: what is inherited, what replaces it, and rule 1 above all."""

from __future__ import annotations

from dataclasses import FrozenInstanceError
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.algorithms import get_usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.option_specs import ALGORITHMS, USAGES
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.usages import SIGNING
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import (
    policy_evaluation,
    policy_loading,
    policy_schema,
)


def value(policy: policy_loading.Policy, usage: str | None, rule: str) -> object:
    entry = policy.get_rules(usage).get(rule)
    return entry.value if entry else None


@pytest.mark.parametrize("name", policy_loading.PROFILES)
def test_profiles_cite_a_source_with_every_rule(name: str) -> None:
    written = policy_loading.read_profile(name)
    assert written["name"] == name and written["description"] and not policy_schema.find_errors(written)
    for rules in [written.get("all_usages", {}), *written["usages"].values()]:
        for rule_name, rule in rules.items():
            assert isinstance(rule, dict) and len(rule["source"]) > 8, rule_name


@pytest.mark.parametrize("name", policy_loading.PROFILES)
def test_every_usage_has_an_algorithm_that_can_be_made(name: str) -> None:
    policy = policy_loading.load_profile(name)
    for usage in USAGES:
        made = [word for word in ALGORITHMS if usage in get_usages(word)]
        assert any(
            not any(violation.enforced for violation in policy_evaluation.evaluate_algorithm(policy, usage, word))
            for word in made
        ), usage
        assert policy.get_rules(usage)["archive"].value in (("never",) if usage in SIGNING else ("allowed", "required"))


def test_profiles_are_the_files_that_are_there() -> None:
    assert set(policy_loading.PROFILES) == {path.stem for path in policy_loading._PROFILE_DIRECTORY.iterdir()}
    assert set(policy_loading.PROFILES) == set(policy_schema.read_schema()["properties"]["extends"]["enum"])


def test_single_values_replace_those_of_the_profile() -> None:
    policy = policy_loading.load_policy(
        {
            "extends": "cabf-smime",
            "name": "example.com",
            "source": "key policy, section 4",
            "usages": {"key_transport": {"algorithms": ["rsa-3072+"], "minimum_threshold": None}},
        }
    )
    rule = policy.get_rules("key_transport")["algorithms"]
    assert (rule.value, rule.source, rule.origin) == (("rsa-3072+",), "key policy, section 4", "example.com")
    assert policy.origins == ("default", "cabf-smime", "example.com")
    assert value(policy, "key_transport", "minimum_threshold") is None
    assert value(policy, "key_transport", "certificate_max_validity") == "825d"
    assert policy.get_rules("key_transport")["certificate_max_validity"].origin == "cabf-smime"
    assert value(policy, "key_agreement", "minimum_threshold") == 2
    assert value(policy_loading.load_profile("cabf-smime"), "key_transport", "minimum_threshold") == 2, (
        "the profile stays as it is"
    )


def test_rules_for_all_usages_come_before_those_of_a_usage_and_after_the_profile() -> None:
    own = {"all_usages": {"maximum_mode": "0600"}, "usages": {"signature": {"maximum_mode": "0400"}}}
    policy = policy_loading.load_policy({"extends": "default", **own})
    assert [value(policy, usage, "maximum_mode") for usage in ("signature", "key_agreement", None, "conflict")] == [
        *("0400", "0600", "0600", "0600")
    ]


def test_a_policy_without_a_profile_has_its_own_rules_and_rule_1() -> None:
    policy = policy_loading.load_policy({"usages": {"key_agreement": {"archive": "required"}}})
    assert [value(policy, usage, "archive") for usage in (*USAGES, None)] == [*["never"] * 3, None, "required", None]
    assert policy.get_rules("authentication")["archive"].source.startswith("keyops.lifecycle, rule 1")


def test_rules_of_a_document_without_a_name_are_not_the_profiles() -> None:
    policy = policy_loading.load_policy({"extends": "default", "all_usages": {"algorithms": ["rsa-4096"]}})
    (broken,) = policy_evaluation.evaluate_algorithm(policy, "signature", "ed25519")
    assert broken.origin == broken.source == ""
    assert policy.name == "default, with rules of its own"
    assert policy.origins == ("default", "the unnamed policy")
    assert policy.get_rules("signature")["archive"].origin == "default"
    sourced = policy_loading.load_policy(
        {"usages": {"signature": {"algorithms": ["rsa-4096"]}}, "source": "key policy, 4"}
    )
    assert sourced.get_rules("signature")["algorithms"].source == "key policy, 4"
    assert (
        policy_loading.load_policy("default").name
        == policy_loading.load_policy({"extends": "default"}).name
        == "default"
    )


@pytest.mark.parametrize("path", ["/etc/keyops/policy.yml", "policy.yaml", "files/policy", "policy.json"])
def test_a_path_is_told_how_a_file_is_given(path: str) -> None:
    with pytest.raises(PolicyError) as caught:
        policy_loading.load_policy(path, "keyops_policy")
    assert str(caught.value).startswith("keyops_policy: give a dictionary")
    assert f"\"{{{{ lookup('file', '{path}') | from_yaml }}}}\"" in str(caught.value)


def test_nothing_can_change_a_policy() -> None:
    policy = policy_loading.load_profile("default")
    with pytest.raises(TypeError):
        policy.get_rules("signature")["archive"] = None
    with pytest.raises(TypeError):
        policy.rules["signature"] = {}
    with pytest.raises(FrozenInstanceError):
        policy.get_rules("signature")["archive"].value = "allowed"


def test_the_page_has_every_rule_and_every_profile() -> None:
    page = (Path(__file__).resolve().parents[5] / "docs/reference/policy.md").read_text()
    for name in [*policy_schema.read_schema()["$defs"]["rules"]["properties"], *policy_loading.PROFILES]:
        assert f"`{name}`" in page, name
