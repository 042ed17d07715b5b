# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the playbooks report and leave undone if an item of keyops_keys has a mistake."""

from pathlib import Path

import pytest
from simulation.player import modules, playbooks
from simulation.player.runs import Run

POLICY = {"extends": "default", "name": "example.com"}
#: Each invalid item, with the part of the error that is about it.
MISTAKES = [
    ({"path": "/a.key", "type": "RSA", "size": 3072}, "/a.key: unsupported option size, type; use algorithm"),
    ({"key": "/b.key", "purpose": "tls"}, "/b.key: purpose: 'tls' is not"),
    ({"key": "/c.key", "usage": "signature", "request": {"common_name": "c"}}, "/c.key: request: unsupported option"),
    ({"key": "/d.key", "purpose": "tls_server", "names": ["d example.com"]}, "/d.key: names: 'd example.com' is not"),
    ({"usage": "key_transport", "archive": False}, "an item has no option key"),
]
INVALID_ITEMS = [item for item, _text in MISTAKES]


def play(world, playbook, **variables):
    world.clock.advance(minutes=1)
    return playbooks.play(world.build_site(), Run(playbook, variables))


@pytest.mark.parametrize("playbook", ["provision", "archive", "rotate"])
def test_one_error_names_all_items_with_and_without_a_policy(simulation, playbook):
    world = simulation.world
    world.add_host("www")
    plain = play(world, playbook, keyops_keys=INVALID_ITEMS)
    for _item, text in MISTAKES:
        assert text in plain.message
    assert play(world, playbook, keyops_keys=INVALID_ITEMS, keyops_policy=POLICY).message == plain.message


@pytest.mark.parametrize("variables", [{"keyops_policy": POLICY}, {"__keyops_delivered_keys": []}])
def test_the_module_and_no_filter_refuses_the_list_of_provision(simulation, monkeypatch, variables):
    error_classes = {}
    run_module = modules.run

    def record(call):
        result = run_module(call)
        error_classes[call.action] = result.get("error_class")
        return result

    monkeypatch.setattr(modules, "run", record)
    simulation.world.add_host("www")
    assert not play(simulation.world, "provision", keyops_keys=["/a.key"], **variables).succeeded
    assert error_classes["keyops.lifecycle.applied_keys"] == "OptionError"


def test_a_policy_does_not_make_rotate_read_the_items_that_it_skips(simulation):
    world = simulation.world
    item = world.add_host("www").items["www"]
    assert play(world, "provision").succeeded
    keys = [{"key": "/b.key", "purpose": "tls"}, item]
    rotated = play(world, "rotate", keyops_keys=keys, keyops_rotate_only=[item["key"]], keyops_policy=POLICY)
    assert rotated.succeeded, rotated.message


def test_rotate_refuses_an_item_without_a_key_even_if_it_selects_another(simulation):
    item = simulation.world.add_host("www").items["www"]
    refused = play(simulation.world, "rotate", keyops_keys=[{"path": "/a.key"}, item], keyops_rotate_only=[item["key"]])
    assert "/a.key: key is missing" in refused.message


@pytest.mark.parametrize(
    "mistake",
    [
        {"colour": "red"},
        {"purpose": "tls"},
        {"names": ["c example.com"]},
        {"usage": "web"},
        {"algorithm": "rsa"},
        {"passphrase": 1234},
        {"old_passphrase": 1234},
        {"state": "gone"},
        {"state": "unmanaged", "colour": "red"},
        {"verify": {"prot": 443}},
        {"issuer": {"unknown": {}}},
        {"request": {"subject": "no attribute"}},
        {"request": {"subject_alt_name": ["DNS:c example.com"]}},
    ],
)
def test_a_mistake_stops_only_its_item(simulation, mistake):
    """docs/reference/keys.md states this rule."""
    world = simulation.world
    valid = world.add_host("www").items["www"]
    path = Path(valid["key"]).with_name("c.key")
    invalid = {"key": str(path), "purpose": "tls_server", "names": ["c.example.com"], **mistake}
    outcome = play(world, "provision", keyops_keys=[invalid, valid])
    assert not outcome.succeeded and str(path) in outcome.message
    assert not path.exists()
    assert Path(valid["key"]).exists()
