# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A sample of hosts has every value of a variable."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_samples

AGENTS = "{{ lookup('keyops.lifecycle.agents', inventory_dir ~ '/agents') }}"


def sample(agents: object, **third: object) -> list[str]:
    """Return the sample of the recovery groups of three hosts, of which the third has other variables."""
    shared = {"keyops_recovery_groups": [{"agents": agents}], "inventory_dir": "/a", "team": "{{ site }}", "site": "x"}
    hosts = {name: {**shared, "inventory_hostname": name} for name in ("one", "two", "three")}
    hosts["three"].update(third)
    return host_samples.select(hosts.items())["recovery_groups"]


@pytest.mark.parametrize("agents", [AGENTS, [{"name": "anna"}], "{{ team }}", "{{ keyops_recovery_groups }}"])
def test_one_host_stands_for_those_with_the_same_definition(agents: object) -> None:
    assert sample(agents, unrelated=1) == ["one"]


@pytest.mark.parametrize(
    ("agents", "third"),
    [
        (AGENTS, {"inventory_dir": "/b"}),
        (AGENTS, {"keyops_recovery_groups": []}),
        ("{{ team }}", {"site": "y"}),
        ("{{ extra | default([]) }}", {"extra": None}),
    ],
)
def test_a_host_with_another_definition_is_in_the_sample(agents: str, third: dict) -> None:
    assert sample(agents, **third) == ["one", "three"]


@pytest.mark.parametrize(
    "agents",
    [
        "{{ by_host[inventory_hostname] }}",
        "{{ lookup('template', 'agents.j2') }}",
        "{{ lookup('file', q('vars', 'a' ~ 'b')[0]) }}",
        "{{ lookup('file' ~ 'tree', 'agents') }}",
        "{{ vars['a' ~ 'b'] }}",
        "{% include 'agents.j2' %}",
        object(),
    ],
    ids=range(7),
)
def test_every_host_is_in_the_sample_if_the_value_may_be_its_own(agents: object) -> None:
    assert sample(agents) == ["one", "two", "three"]


def test_the_sample_of_the_vault_covers_the_separate_logins() -> None:
    hosts = {"one": {}, "two": {}, "three": {"keyops_officer_vault": {"token": "a"}}}
    assert host_samples.select(hosts.items()) == {
        "inventory_dir": ["one"],
        "issuers": ["one"],
        "recovery_groups": ["one"],
        "vault": ["one", "three"],
        "vouched_certificates": ["one"],
        "without_keys": ["one", "two", "three"],
    }


@pytest.mark.parametrize(
    ("third", "expected"),
    [
        ({"keyops_keys": [{"key": "/other"}, {"key": "/{{ name }}", "issuer": "{{ ca }}"}]}, ["one"]),
        ({"keyops_keys": [{"key": "/a", "issuer": {"kind": "acme"}}]}, ["one", "three"]),
        ({"keyops_keys": [{"key": "/a", "issuer": "{{ ca }}"}, "{{ more }}"]}, ["one", "three"]),
        ({"keyops_keys": "{{ more }}"}, ["one", "three"]),
        ({"keyops_issuer": {"kind": "acme"}}, ["one", "three"]),
        ({"keyops_people_keys": [{"issuer": {"kind": "acme"}}]}, ["one", "three"]),
        ({"ca": {"kind": "acme"}}, ["one", "three"]),
    ],
)
def test_the_sample_of_issuers_ignores_the_other_options_of_keys(third: dict, expected: list[str]) -> None:
    hosts = {}
    for name in ("one", "two", "three"):
        hosts[name] = {"name": name, "ca": {}, "keyops_keys": [{"key": f"/{name}", "issuer": "{{ ca }}"}]}
    hosts["three"].update(third)
    samples = host_samples.select(hosts.items())
    assert (samples["issuers"], samples["without_keys"]) == (expected, [])
