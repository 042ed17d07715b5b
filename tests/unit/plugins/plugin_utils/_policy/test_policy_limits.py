# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""YAML aliases in policies: ordinary ones work, and their expansion has limits."""

from __future__ import annotations

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_limits
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_loading import load_policy

LEVELS = [f"&a{level + 1} [{', '.join([f'*a{level}'] * 10)}]" for level in range(12)]


def test_usages_can_share_rules() -> None:
    text = "usages: {signature: &rules {algorithms: P-256}, authentication: {<<: *rules, protection: token}}"
    policy = load_policy(yaml.safe_load(text))
    assert policy.get_rules("authentication")["algorithms"].value == ("ec-p256",)


@pytest.mark.parametrize(
    ("text", "limit"),
    [
        (f"extends: [&a0 x, {', '.join(LEVELS)}]", "10,000 values"),
        (f"extends: [&a0 {'x' * 2000}, {', '.join(LEVELS[:3])}]", "1,000,000 characters"),
        ("extends: &a [*a]", "20 levels"),
        ("&a {usages: *a}", "20 levels"),
    ],
    ids=["values", "characters", "list-in-itself", "policy-in-itself"],
)
def test_expansion_is_limited(text: str, limit: str) -> None:
    with pytest.raises(PolicyError, match=f"^keyops_policy: it has more than {limit}.*remove aliases"):
        load_policy(yaml.safe_load(text), "keyops_policy")


def test_the_limit_itself_is_allowed() -> None:
    policy_limits.check_size([0] * (policy_limits.MAX_VALUES - 1), "policy")
    with pytest.raises(PolicyError):
        policy_limits.check_size([0] * policy_limits.MAX_VALUES, "policy")
