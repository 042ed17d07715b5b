# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The catalogue agrees with paths.py, which builds all paths (test_layers.py), the policies and formats.md."""

import inspect
import itertools
import re
from pathlib import Path

import pytest
from vaults.policies import list_capabilities, read_policy

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import kinds

ROOT = Path(__file__).parents[6]
DIGEST = "a" * 64
FORMATS = (ROOT / "docs/formats.md").read_text()
DUTIES = ("agent", "archiver", "auditor", "destroyer", "issuer", "migrator", "restorer")


def build_examples():
    """Return a path from each function of paths.py, by the name of its kind."""
    examples = {}
    for name, function in inspect.getmembers(paths, inspect.isfunction):
        parameters = inspect.signature(function).parameters
        path = function(*(7 if parameter == "number" else DIGEST for parameter in parameters))
        if not path.endswith("/") and "path" not in parameters:
            examples[name] = path
    return examples | {
        "alarms_complete": paths.alarm("0"),
        "managed_key": paths.managed_key(DIGEST, DIGEST[:48]),
        "manifest": paths.MANIFEST,
        "owner_journal": paths.owner_journal("unfinished", 7),
        "owner_steps": paths.owner_journal("steps", 7),
        "delivered_cas": paths.observed_ca("delivered", 7),
        "pki_engines": paths.observed_ca("engines", 7),
        "withheld_revocations": paths.withheld_revocations("withheld", 7),
        "replaced_key": paths.replaced_key(DIGEST[:40]),
    }


EXAMPLES = build_examples()


def test_every_path_has_exactly_one_kind():
    assert sorted(kind.name for kind in kinds.KINDS) == sorted(EXAMPLES)
    for name, path in EXAMPLES.items():
        (kind,) = [kind for kind in kinds.KINDS if kind.matches(path)]
        assert kind.name == name and path.startswith(kind.prefix)
        if kind.is_series:
            series, number = kind.split(path)
            assert number == 7 and kind.join(series, number) == path


def test_a_migration_covers_every_kind():
    assert {kind.path.split("/")[0] for kind in kinds.KINDS} == set(paths.PREFIXES)


@pytest.mark.parametrize("duty", DUTIES)
def test_a_server_lets_only_the_declared_duties_write(duty):
    policy = read_policy(duty)
    allowed = {name for name, path in EXAMPLES.items() if "create" in list_capabilities(policy, f"kv/data/{path}")}
    assert allowed == {kind.name for kind in kinds.KINDS if duty in kind.writers}


# Agents log in on their own machines. Their narrower rule for their own shares would prevail over any other.
@pytest.mark.parametrize("duties", list(itertools.combinations(sorted(set(DUTIES) - {"agent"}), 2)), ids="+".join)
def test_a_token_with_two_policies_writes_what_either_duty_may(duties):
    first, second = map(read_policy, duties)
    combined = first | second
    for glob in first.keys() & second.keys():
        combined[glob] = first[glob] + second[glob]
    allowed = {name for name, path in EXAMPLES.items() if "create" in list_capabilities(combined, f"kv/data/{path}")}
    assert allowed == {kind.name for kind in kinds.KINDS if kind.writers.intersection(duties)}


@pytest.mark.parametrize("duty", DUTIES)
def test_a_duty_scans_only_what_it_may_list(duty):
    """A scan returns every level below a prefix, whatever narrower rules the policy has."""
    policy = read_policy(duty)
    for name, path in EXAMPLES.items():
        prefix = path.split("/")[0]
        may_list = "list" in list_capabilities(policy, f"kv/metadata/{path}")
        if (duty, name) == ("archiver", "proof"):  # a scan would also show it the approvals
            may_list = False
        if (duty, name) == ("restorer", "ca_chain"):  # a scan would also show it the signing register
            may_list = False
        is_exception = (duty, prefix) == ("auditor", "places")
        expected = ["list", "scan"] if may_list or is_exception else []
        assert list_capabilities(policy, f"kv/detailed-metadata/{prefix}/") == expected, name


@pytest.mark.parametrize("duty", DUTIES)
def test_scans_are_the_only_difference_between_servers(duty):
    with_scans = read_policy(duty)
    other_rules = {glob: granted for glob, granted in with_scans.items() if granted != ["list", "scan"]}
    assert read_policy(duty, supports_scan=False) == other_rules


def test_the_duty_that_merges_can_read_and_list_every_kind():
    policy = read_policy("migrator")
    for kind in kinds.KINDS:
        assert "read" in list_capabilities(policy, f"kv/data/{EXAMPLES[kind.name]}")
        assert "list" in list_capabilities(policy, f"kv/metadata/{kind.prefix}")


def test_the_specification_has_the_same_paths_and_formats():
    def generalize(path):
        return re.sub("(<[^>]*>)+", "*", path)

    documented = re.findall(rf"`((?:{'|'.join(paths.PREFIXES)})/[^`]*[^`./])`", FORMATS)
    declared = {generalize(kind.path) for kind in kinds.KINDS if kind.name != "alarms_complete"}
    assert set(map(generalize, documented)) == declared
    assert [kind.name for kind in kinds.KINDS if kind.format and f"{kind.format}/1" not in FORMATS] == []
