# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What one more host costs validate, and that its shortcuts give Ansible's results."""

from __future__ import annotations

from unittest import mock

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template
from issuers import authorities

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuer_settings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import short_form
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation import text_templates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation.host_checks import HostChecks

INPUTS = {"host": "Web-1", "directory": "/etc/a&b <c>", "padded": " x ", "digits": "12", "truth": "True"}
HOST_COUNT = 5


def check_hosts(issuer):
    """Return the findings of hosts that share an item, whose path and name differ for each."""
    item = {
        "key": trust_as_template("/etc/{{ inventory_hostname }}.key"),
        "purpose": "tls_server",
        "names": [trust_as_template("{{ fqdn }}")],
    }
    shared = {
        "keyops_keys": [item],
        "keyops_issuer": issuer,
        "fqdn": trust_as_template("{{ inventory_hostname }}.example.com"),
    }
    checks = HostChecks(Templar(DataLoader()), {})
    names = [f"web{number}" for number in range(HOST_COUNT)]
    return [checks.check(name, {**shared, "inventory_hostname": name}).findings for name in names]


def spy(owner, name):
    return mock.patch.object(owner, name, autospec=True, side_effect=getattr(owner, name))


@pytest.mark.parametrize(
    "text",
    [
        "{{ host }}",
        "{{ digits }}",
        "{{ truth }}",
        "['{{ digits }}']",
        "{{ '{' }}{ host }}",
        "{{ directory }}/{{host}}.key ",
        "CN= {{- host | lower ~ '.' ~ digits }}{# a comment #}",
        "{{ host | upper | replace('-', '_') }}{{ padded | trim }}",
    ],
)
def test_composed_text_is_the_same_as_from_ansible(text):
    expected = VariableScope(Templar(DataLoader()), INPUTS).evaluate({"value": trust_as_template(text)}, "")["value"]

    assert text_templates.render(text, INPUTS) == expected


@pytest.mark.parametrize(
    ("text", "inputs"),
    [
        ("{{ host }}\n", INPUTS),
        ("{{ host ~ '\\n' }}", INPUTS),
        ("{{ host | basename }}", INPUTS),
        ("{{ host | replace('-') }}", INPUTS),
        ("a{{ missing }}", INPUTS),
        ("a{{ range }}", INPUTS),
        ("a{{ self }}", INPUTS),
        ("a{{ none }}", INPUTS),
        ("a{{ names }}", {"names": ["b"]}),
        ("a{{ unsafe }}", {"unsafe": "{{ host }}"}),
    ],
)
def test_any_other_template_is_left_to_ansible(text, inputs):
    assert text_templates.render(text, inputs) is None


def test_more_hosts_repeat_no_shared_work(tmp_path):
    ca = authorities.authority(tmp_path / "ca", days=900).folder
    issuer = {"authority": {"key": f"{ca}/ca.key", "certificate": f"{ca}/ca.pem"}}

    with (
        spy(Templar, "template") as render,
        spy(certificate_reading, "parse") as parse,
        spy(issuer_settings, "read_ca_options") as read_settings,
        spy(short_form, "expand") as expand,
    ):
        found = check_hosts(issuer)

    assert not any(findings.mistakes for findings in found)
    assert render.call_count == 0
    assert parse.call_count == 1
    assert read_settings.call_count == 1
    assert expand.call_count == HOST_COUNT


def test_mistake_in_shared_issuer_names_the_key_of_each_host():
    found = check_hosts({"authority": {"key": "/ca/ca.key", "certificate": "/ca/ca.pem", "days": "soon"}})

    for number, findings in enumerate(found):
        (mistake,) = findings.mistakes
        assert mistake.startswith(f"/etc/web{number}.key: ")
        assert "days" in mistake
