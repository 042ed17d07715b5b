# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Names from facts: what is marked, and what a host can influence. tests/integration/plays has the playbooks."""

from __future__ import annotations

import json

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import fact_names, host_output
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations, short_form
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.unknown_names import UNKNOWN
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import recorded_names

TEMPLAR = Templar(loader=DataLoader())


def declare(name: str, **variables: object) -> dict:
    item = {"key": "/k/www.key", "purpose": "tls_server", "names": [trust_as_template(name)]}
    return {"keyops_keys": [item], "ansible_facts": {}, **variables}


@pytest.mark.parametrize("name", ["{{ ansible_facts.fqdn }}", "{{ ansible_fqdn }}", "{{ own }}"])
def test_a_name_that_lacks_facts_is_marked_and_then_resolved(name: str) -> None:
    variables = declare(name, own=trust_as_template("{{ ansible_fqdn }}"))
    marked = fact_names.mark(TEMPLAR, variables)["keyops_keys"]
    assert marked[0]["names"] == UNKNOWN
    assert short_form.expand(marked[0])["request"]["subject"] == UNKNOWN

    (filled,) = fact_names.fill(
        declarations.read(marked), fact_names.resolve(TEMPLAR, variables, {"fqdn": "web.example.com"})
    )
    assert filled.request["subject"] == {"CN": "web.example.com"}
    assert filled.request["subject_alt_name"] == ["DNS:web.example.com"]


@pytest.mark.parametrize(
    "name", ["{{ ansible_facts.hostname }}", "{{ ansible_fqdn | default('a.example.com') }}", "{{ mistyped }}"]
)
def test_other_names_are_left_alone(name: str) -> None:
    variables = declare(name, ansible_facts={"hostname": "web"})
    assert fact_names.mark(TEMPLAR, variables) is variables


def test_facts_override_no_variable_and_reach_no_other_option() -> None:
    variables = declare("{{ ansible_hostname }}.{{ zone }}.{{ ansible_domain }}", zone="a", ansible_domain="test")
    facts = {"hostname": "web", "zone": "other", "domain": "other"}
    assert fact_names.resolve(TEMPLAR, variables, facts)["/k/www.key"]["names"] == ["web.a.test"]

    variables["keyops_keys"][0]["key"] = trust_as_template("/k/{{ ansible_hostname }}.key")
    with pytest.raises(OptionError, match="'ansible_hostname' is undefined"):
        fact_names.resolve(TEMPLAR, variables, facts)


def test_a_fact_that_was_not_gathered_has_a_remedy() -> None:
    with pytest.raises(OptionError, match=r"^keyops_keys: names: .*a play that gathers them$"):
        fact_names.resolve(TEMPLAR, declare("{{ ansible_product_serial }}"), {"fqdn": "web.example.com"})


def test_a_host_sends_only_plain_facts() -> None:
    facts = {
        "ansible_fqdn": "web.example.com",
        "ansible_hostname": "web, O=Other",
        "ansible_default_ipv6": {"address": "2001:db8::1", "alias": "{{ 1 }}"},
        "ansible_interfaces": ["eth0", "../x", "a\n"],
    }
    assert host_output.read_facts({"stdout": json.dumps({"ansible_facts": facts})}) == {
        "fqdn": "web.example.com",
        "default_ipv6": {"address": "2001:db8::1"},
        "interfaces": ["eth0"],
    }


def test_a_stolen_key_without_a_recorded_certificate_is_left_to_rotate() -> None:
    with pytest.raises(OptionError, match="apply with -e keyops_rotate_key_ids=ab"):
        recorded_names.read(None, "web", "/k/www.key", "ab", None)
