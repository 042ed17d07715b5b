# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A job may lack the variables to which those for people refer."""

import uuid
from unittest.mock import Mock

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ca_inventory import CaInventory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.run import Run
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation import station_lists

TEMPLAR = Templar(loader=DataLoader())
UNDEFINED = trust_as_template("{{ only_for_people }}")
CA = {"host": "ca1", "key": "/ca.key", "certificate": "/ca.pem"}


def open_inventory(entries, passphrase):
    variables = {
        "inventory_hostname": "station",
        "groups": {"all": ["station"]},
        "keyops_keys": [{"key": "/www.key", "issuer": {"authority": {**CA, "key_passphrase": passphrase}}}],
        "keyops_people_keys": entries,
    }
    return CaInventory(TEMPLAR, variables, is_local=False)


@pytest.mark.parametrize(
    "entries", [UNDEFINED, [{"issuer": UNDEFINED}], [{"issuer": {"authority": {**CA, "key": UNDEFINED}}}]]
)
def test_undefined_issuer_of_people_is_skipped_and_named(entries):
    inventory = open_inventory(entries, "the servers' passphrase")
    [ca] = inventory.list_all(uuid.uuid4().hex)
    [reason] = inventory.skipped
    assert "only_for_people" in reason
    assert inventory.read_secrets(ca)["key_passphrase"] == "the servers' passphrase"


@pytest.mark.parametrize(
    ("of_servers", "of_people"), [("a known passphrase", UNDEFINED), (UNDEFINED, "a known passphrase")]
)
def test_either_declaration_supplies_the_secrets_of_a_common_ca(of_servers, of_people):
    inventory = open_inventory([{"issuer": {"authority": {**CA, "key_passphrase": of_people}}}], of_servers)
    [ca] = inventory.list_all(uuid.uuid4().hex)
    assert not ca.is_only_for_people
    assert inventory.read_secrets(ca)["key_passphrase"] == "a known passphrase"


def test_only_an_undefined_value_makes_a_variable_count_as_unset():
    variables = {"undefined": UNDEFINED, "invalid": trust_as_template("{{ 1 + }}"), "plain": "helpdesk.pem"}
    run = Mock(play=Mock(templar=TEMPLAR, variables=variables))
    assert Run.find_unset(run, [*variables, "absent"]) == ["undefined"]
    run.report.assert_called_once()


def test_an_order_is_not_dropped_because_the_limit_excludes_the_station():
    ordered = {"keyops_people_lost_device": "4"}

    station_lists.require_any(TEMPLAR, [{}], is_partial=True)
    station_lists.require_any(TEMPLAR, [ordered, {**ordered, "keyops_people": "staff.csv"}], is_partial=True)
    with pytest.raises(InventoryMistake, match="no selected host has keyops_people"):
        station_lists.require_any(TEMPLAR, [ordered], is_partial=True)


def test_an_order_is_not_dropped_because_every_list_is_undefined(reported):
    skipped = {"keyops_people": UNDEFINED, "keyops_people_lost_device": ""}
    ordered = {**skipped, "keyops_people_lost_device": "4"}

    station_lists.require_any(TEMPLAR, [ordered, {"keyops_people": "staff.csv"}])
    assert not reported
    station_lists.require_any(TEMPLAR, [{}, skipped])
    assert [message.id for message in reported] == ["staff-list-undefined"]
    station_lists.require_any(TEMPLAR, [skipped], is_partial=True)
    assert reported[-1].id == "no-variables-within-limit"
    with pytest.raises(InventoryMistake, match="keyops_people uses an undefined value"):
        station_lists.require_any(TEMPLAR, [ordered])
