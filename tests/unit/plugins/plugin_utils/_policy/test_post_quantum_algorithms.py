# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each profile allows the ML-DSA and ML-KEM parameter sets that its source lists."""

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.algorithms import POST_QUANTUM_TYPES
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyError, PolicyRefused
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_evaluation, policy_loading

ALL = [algorithm.name for algorithm in POST_QUANTUM_TYPES.values()]
ALLOWED = {"default": ALL, "cabf-smime": ALL, "cnsa-2.0": ["ml-dsa-87", "ml-kem-1024"], "nist-sp800-57": []}


@pytest.mark.parametrize("profile", policy_loading.PROFILES)
def test_profiles(profile):
    policy = policy_loading.load_profile(profile)
    for algorithm in POST_QUANTUM_TYPES.values():
        for usage in algorithm.usages:
            violations = policy_evaluation.evaluate_algorithm(policy, usage, algorithm.name)
            assert bool(violations) == (algorithm.name not in ALLOWED[profile])


def test_spellings():
    policy = policy_loading.load_policy({"all_usages": {"algorithms": "ML-DSA-87, mldsa65, ML_KEM_768, MLKEM512"}})
    assert policy.get_rules(None)["algorithms"].value == ("ml-dsa-87", "ml-dsa-65", "ml-kem-768", "ml-kem-512")


@pytest.mark.parametrize("usage", ["signature", "key_agreement"])
def test_ml_kem_is_only_for_key_transport(usage):
    with pytest.raises(PolicyError, match=f"{usage}.algorithms"):
        policy_loading.load_policy({"usages": {usage: {"algorithms": ["ml-kem-768"]}}})


@pytest.mark.parametrize(
    ("usage", "refused", "allowed"),
    [("signature", "ml-dsa-65", "ml-dsa-87"), ("key_transport", "ml-kem-768", "ml-kem-1024")],
)
def test_cnsa_generates_only_the_largest_parameter_sets(tmp_path, usage, refused, allowed):
    host = story.Scene(tmp_path, []).machine("host1")
    path = host.folder / "key"
    item = {"key": str(path), "usage": usage}
    with pytest.raises(PolicyRefused, match=f"{refused} is not allowed"):
        host.run("private_key", keys=[{**item, "algorithm": refused}], policy="cnsa-2.0")
    assert not path.exists()

    result = host.run("private_key", keys=[{**item, "algorithm": allowed}], policy="cnsa-2.0")
    assert result["results"][0]["algorithm"] == allowed
    assert not result.get("warnings")
