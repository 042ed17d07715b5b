# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The schema of keyops_keys agrees with the modules, and no accepted option is dropped on its way to them."""

from __future__ import annotations

import importlib

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import key_schema
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import declared_keys

ISSUER = {"tasks": "/issue.yml"}
#: A key on a token, for which private_key also consumes ``archive`` and ``request``.
ITEM = {
    "key": "pkcs11:token=hsm;object=mail?module-path=/lib/token.so",
    "usage": "key_transport",
    "request": {"path": "/mail.csr"},
}
DIRECTORY_ITEM = {"key": "/keys", "usage": "key_transport"}
#: Valid values for the options that the selection itself reads. All others are passed on unread.
VALUES = {
    "key": "/other.key",
    "usage": "key_agreement",
    "algorithm": "rsa-4096",
    "state": "absent",
    "archive": False,
    "issuer": {"pki": {"role": "other"}},
    "request": {"path": "/other.csr", "subject": "CN=other"},
}
#: Suboptions that are not copied from an item, with their source.
NOT_FROM_ITEM = {
    "csr": {"mode": "request", "owner": "request", "group": "request", "former_path": "rotation_dir"},
    "private_key": {"certificate_authority": "purpose"},
    "key_archive": {"_matched_by": "match"},
    "key_rotation": {"acme": "issuer", "keep_ca": "issuer"},
    "key_services": {"search": "purpose"},
    "key_recovery": {"key_id": "the vault"},
    "recovery_request": {"key_id": "the vault"},
}
OPTIONS_AND_CONSUMERS = [(name, module) for name, option in key_schema.OPTIONS.items() for module in option.consumers]


def read_suboptions(module):
    imported = importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.modules.{module}")
    return set(imported.ARGUMENT_SPEC["keys"]["options"])


def select(item, module):
    return declared_keys.select([Declaration(item)], module, ISSUER, True)


@pytest.mark.parametrize(("name", "module"), OPTIONS_AND_CONSUMERS)
def test_every_option_reaches_each_of_its_consumers(name, module):
    base = DIRECTORY_ITEM if name == "match" else ITEM
    if name in ("alias", "profile"):
        base = {**DIRECTORY_ITEM, "match": "enc-*.p12", "format": "pkcs12"}
        module = "key_archive"  # a pattern reaches key_recovery through its matches (test_match_formats.py)
    option = {name: VALUES.get(name, "other")}
    if key_schema.OPTIONS[name].consumers == ["csr"]:
        option = {"request": {**base["request"], **option}}
    selected = select({**base, **option}, module)
    is_overridden = name == "issuer_id"  # by the issuer
    assert (selected == select(base, module)) == is_overridden
    for item in selected:
        assert set(item) <= read_suboptions(module)


@pytest.mark.parametrize("module", sorted(set(declared_keys.MODULES) - {"key_certificate"}))
def test_every_suboption_of_a_module_is_declared_or_has_another_source(module):
    undeclared = read_suboptions(module) - key_schema.list_consumed_options(module)
    assert undeclared == set(NOT_FROM_ITEM.get(module, {}))


def test_every_option_has_a_known_consumer():
    for name, option in key_schema.OPTIONS.items():
        assert option.consumers or name in ("purpose", "names", "old_passphrase")
        assert set(option.consumers) <= set(declared_keys.MODULES)
