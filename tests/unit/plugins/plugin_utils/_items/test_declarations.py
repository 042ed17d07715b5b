# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each item of keyops_keys is parsed once, by one file, into a value that is frozen and shows no secret."""

from __future__ import annotations

import dataclasses
import re
from collections import UserDict
from pathlib import Path
from unittest import mock

import pytest
from guarded.bench import Bench

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import short_form
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import derived_items

PLUGINS = Path(__file__).parents[5] / "plugins"
ITEM = {"key": "/tls/www.key", "purpose": "tls_server", "names": ["www.example.com"]}


def test_only_declarations_expand_items():
    expanding = re.compile(r"short_form\.(?!py\b|derive_certificate_path\b|read_purposes\b)|short_form (import|as)\b")
    assert [path.name for path in PLUGINS.rglob("*.py") if expanding.search(path.read_text())] == ["declarations.py"]


def test_rules_receive_declarations_and_create_none():
    creating = re.compile(r"\b(Declaration\(|map\(Declaration|(declarations|declared_keys)\.read(_leniently)?\()")
    files = [path for path in (PLUGINS / "plugin_utils").rglob("*.py") if creating.search(path.read_text())]
    rules = {path.name for path in files if path.parent.name not in ("_items", "_ansible", "_tasks", "routines")}
    # On behalf of plugins; for a successor; for the items that validate and prepare evaluate without secrets.
    of_inventory = {"declared_keys.py", "rotation_items.py", "item_checks.py", "host_preparation.py"}
    of_inventory |= {"inventory_mistakes.py", "job_inputs.py"}  # on behalf of the plugins that check the inventory
    of_inventory |= {"host_ties.py"}  # on behalf of _plan_batches
    of_inventory |= {"adoption_text.py"}  # for the items that adopt proposes
    of_inventory |= {"mistaken_items.py", "search_scope.py"}  # for the readable part of an item with a mistake
    # No plugin has the items of people, which are built from a row and an entry.
    assert rules == of_inventory | {"key_entries.py", "new_keys.py"}


def test_rules_see_the_spelling_that_modules_see():
    written = {"format": "PKCS12", "lost": "Replace", "regenerate": "Full-Idempotence", "mode": 0o400}
    options = Declaration({**ITEM, **written}).options
    assert [options[name] for name in written] == ["pkcs12", "replace", "full_idempotence", "0400"]
    assert Declaration({**ITEM, "lost": "never"}).options["lost"] == "never"


def test_extended_key_usages_may_be_one_string():
    item = Declaration({"key": "/www.key", "request": {"extended_key_usage": "codeSigning, serverauth"}})
    assert item.is_for_tls and item.is_unverified_server


def test_a_declaration_is_frozen():
    declared = Declaration(ITEM)
    with pytest.raises(dataclasses.FrozenInstanceError):
        declared.written = {}
    for options in (declared.options, declared.request):
        with pytest.raises(TypeError):
            options["path"] = "/other"


def test_the_repr_has_no_values_and_no_unknown_names():
    declared = Declaration({"key": "pkcs11:object=a?pin-value=secret", "passphrase": "secret", "pin:secret": None})
    assert repr(declared) == "<Declaration with key, passphrase>"


def test_rules_see_the_canonical_spelling_and_derived_items_keep_the_users():
    item = {**ITEM, "algorithm": "P-256", "archive": False}
    declared = Declaration(item)
    assert (declared.algorithm, declared.options["archive"]) == ("ec-p256", "never")
    row = {"key": item["key"], "path": "/tls/www.csr", "certificate": "/tls/www.pem"}
    waiting = derived_items.build_waiting_item(declared, row)
    assert (waiting["algorithm"], waiting["archive"]) == ("P-256", False)


def test_an_invalid_item_can_be_read_but_not_used():
    declared = Declaration({**ITEM, "archive": "perhaps"})
    assert declared.certificate == "/tls/www.pem"
    with pytest.raises(OptionError, match=r"^archive: "):
        declared.require_parsed()


def test_a_filter_reads_no_secret_of_an_item_that_it_skips():
    read = []

    class RecordingItem(UserDict):
        def __getitem__(self, name):
            read.append(name)
            return super().__getitem__(name)

    keys = [RecordingItem(ITEM, passphrase="secret")]
    assert key_options(keys, "key_services") == []
    assert "passphrase" not in read
    assert key_options(keys, "private_key")
    assert "passphrase" in read


def list_parsed(bench, action, **options):
    """Run an action, and return the key's file name for each time that an item was parsed."""
    with mock.patch.object(short_form, "expand", wraps=short_form.expand) as expand:
        bench.succeed(action, **options)
    return sorted(Path(call.args[0]["key"]).name for call in expand.call_args_list)


def test_an_action_parses_each_item_once(tmp_path):
    bench = Bench(tmp_path)
    keys = [bench.declare_certified(), {**ITEM, "key": str(bench.host.folder / "www.key")}]
    options = {"keys": keys, "issuer": bench.issuer, **bench.archiving}
    assert list_parsed(bench, "provision", **options) == ["mail.key", "www.key"]
    assert list_parsed(bench, "rotate", **options) == ["mail.key", "www.key"]

    for item in keys:
        item["algorithm"] = "ec-p384"
    parsed = list_parsed(bench, "rotate", **options)
    assert len(parsed) == len(set(parsed))
    assert set(parsed) - {"mail.key.next", "www.key.next"} == {"mail.key", "www.key"}


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"purpose": "tls_server"}, True),
        ({"purpose": "tls_server", "reload": ["nginx"]}, True),
        ({"usage": "authentication", "certificate": "/a.pem"}, True),
        ({"usage": "authentication"}, False),
        ({"purpose": "tls_client"}, False),
        ({"purpose": "tls_server", "verify": False}, False),
        ({"purpose": "tls_server", "verify": {"port": 443}}, False),
        ({"usage": "certificate_signing", "request": {"extended_key_usage": ["serverAuth"]}}, False),
    ],
)
def test_only_a_tls_servers_key_without_verify_is_an_unverified_server(options, expected):
    assert Declaration({"key": "/a.key", **options}).is_unverified_server == expected
