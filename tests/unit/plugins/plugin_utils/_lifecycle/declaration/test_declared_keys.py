# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option keys of applied_keys. What each module gets of an item is tested with the filter key_options."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import (
    declared_keys,
    mistaken_items,
    module_items,
)

KEYS = [
    {"key": "/mail.key", "usage": "key_transport", "request": {"path": "/mail.csr", "subject": "CN=mail"}},
    {"key": "/web.key", "usage": "authentication", "reload": ["nginx"]},
]


def build_lists(keys, issuer=None, has_groups=False, notifies=False):
    return module_items.build_pass_lists(declared_keys.read(keys), issuer, has_groups, notifies)


def list_paths(keys, **options):
    lists = build_lists(keys, **options)
    return [[item["key"] for item in lists[module]] for module in module_items.PASS_MODULES]


def test_each_module_gets_its_keys():
    found = list_paths(keys=KEYS, issuer={"pki": {"role": "mail"}}, has_groups=True)
    assert found == [["/mail.key", "/web.key"], ["/mail.key"], ["/mail.key"], ["/mail.key"], ["/web.key"]]


def test_nothing_is_archived_without_groups_or_certified_without_an_issuer():
    assert list_paths(keys=KEYS, issuer={}) == [["/mail.key", "/web.key"], [], ["/mail.key"], [], ["/web.key"]]


@pytest.mark.parametrize(("notifies", "count"), [(True, 2), (False, 1)])
def test_a_notification_concerns_all_keys(notifies, count):
    assert len(list_paths(keys=KEYS, notifies=notifies)[-1]) == count


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        (None, "a list of keys was expected"),
        ([{"key": "/a", "pasphrase": "secret"}], r"/a: unsupported option pasphrase \(did you mean pass"),
    ],
)
def test_mistakes(keys, message):
    with pytest.raises(OptionError, match=message):
        build_lists(keys)


REQUEST = {"path": "/a.csr", "subject": "CN=a"}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"request": {**REQUEST, "passphrase": "secret"}}, "request.passphrase: it is an option of the key itself"),
        ({"request": {**REQUEST, "key": "/a.key"}}, "request.key: it is an option of the key itself"),
        ({"subject": "CN=a"}, "move it into request, as in request: {path: ..., subject: ...}"),
        ({"subject": "CN=a", "request": {"path": "/a.csr"}}, "move it into request, as in request: {subject: ...}"),
        ({"purpose": "code_signing", "names": ["A"], "path": "/a.csr"}, "path: it is an option of the CSR"),
        ({"purpose": "code_signing", "subject": {"CN": 7}}, "subject.CN: it has no quotes"),
        ({"request": {**REQUEST, "subject": {"CN": "a", "OU": ["b", 750]}}}, "Write it in quotes, like '750'"),
        ({"key_owner": 83}, "key_owner: it has no quotes"),
    ],
)
def test_a_refused_item_is_an_error_unless_the_caller_leaves_it_out(options, message):
    keys = [{"key": "/a.key", "usage": "signature", **options}, {"key": "/b.key", "usage": "signature"}]
    declared = declared_keys.read(keys)

    with pytest.raises(OptionError, match=r"^keyops_keys: /a\.key: ") as raised:
        build_lists(keys)

    assert message in str(raised.value)
    assert "secret" not in str(raised.value)
    separated = mistaken_items.separate(declared, lambda some: module_items.convert(some, "private_key", None))
    assert list(separated.errors) == ["/a.key"]


def test_the_short_form_and_an_absent_item_may_have_options_of_the_csr_at_their_top_level():
    short = {"key": "/ca.key", "purpose": "ca", "names": ["CA"], "path_length": 0}
    absent = {"key": "/old.key", "state": "absent", "subject": "CN=old"}
    assert build_lists([short, absent])["csr"][0]["path_length"] == 0


def test_an_option_of_the_key_in_request_is_refused_with_a_remedy():
    keys = [{"key": "/a.key", "request": {"path": "/a.csr", "certificate": "/a.pem"}}]
    with pytest.raises(OptionError, match="unsupported option certificate; certificate is an option of the key itself"):
        build_lists(keys)
