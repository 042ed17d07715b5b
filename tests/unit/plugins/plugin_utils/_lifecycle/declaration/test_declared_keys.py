# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option keys of provisioned_keys. What each module gets of an item is tested with the filter key_options."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import declared_keys

KEYS = [
    {"key": "/mail.key", "usage": "key_transport", "request": {"path": "/mail.csr", "subject": "CN=mail"}},
    {"key": "/web.key", "usage": "authentication", "reload": ["nginx"]},
]
GROUPS = [{"name": "admins"}]


def expand(options, warn):
    return declared_keys.expand(options, declarations.read_leniently(options.get("keys")), warn)


def list_paths(**options):
    expanded = expand(options, pytest.fail)
    assert not {"keys", "issuer"} & set(expanded)
    names = ("generate", "archive", "request", "certify", "serve")
    return [[item["key"] for item in expanded.get(name, [])] for name in names]


def test_each_module_gets_its_keys():
    found = list_paths(keys=KEYS, issuer={"pki": {"role": "mail"}}, recovery_groups=GROUPS)
    assert found == [["/mail.key", "/web.key"], ["/mail.key"], ["/mail.key"], ["/mail.key"], ["/web.key"]]


def test_nothing_is_archived_without_groups_or_certified_without_an_issuer():
    assert list_paths(keys=KEYS, issuer={}) == [["/mail.key", "/web.key"], [], ["/mail.key"], [], ["/web.key"]]


@pytest.mark.parametrize(("notifies", "count"), [(True, 2), ("True", 2), ("False", 1), (None, 1)])
def test_a_notification_concerns_all_keys(notifies, count):
    assert len(list_paths(keys=KEYS, notifies=notifies)[-1]) == count


def test_the_single_lists_stay_as_they_are():
    assert expand({"generate": KEYS}, pytest.fail) == {"generate": KEYS}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"keys": KEYS, "archive": []}, "keys: it replaces archive"),
        ({"generate": KEYS, "issuer": {"pki": {"role": "mail"}}}, "issuer: it applies only to keys"),
        ({"keys": None}, "a list of keys was expected"),
        ({"keys": [{"key": "/a", "pasphrase": "secret"}]}, r"/a: unsupported option pasphrase \(did you mean pass"),
    ],
)
def test_mistakes(options, message):
    with pytest.raises(OptionError, match=message):
        expand(options, pytest.fail)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"request": {"path": "/a.csr", "passphrase": "secret"}}, "request.passphrase applies only to the CSR"),
        ({"request": {"path": "/a.csr", "key": "/other.key"}}, "request.key applies only to the CSR"),
        ({"subject": "CN=a"}, "subject is ignored, because there is no request"),
        ({"subject": "CN=a", "request": {"path": "/a.csr"}}, "the issuer does not see subject"),
    ],
)
def test_an_option_on_the_wrong_side_of_request_gets_a_warning(options, message):
    warnings = []
    keys = [{"key": "/a.key", "usage": "signature", **options}]
    expand({"keys": keys, "issuer": {"pki": {"role": "mail"}}}, warnings.append)
    (warning,) = warnings
    assert message in warning
    assert "secret" not in warning


def test_a_default_for_the_request_gets_no_warning_without_an_issuer():
    item = {"key": "/a.key", "usage": "signature", "subject": "CN=a", "request": {"path": "/a.csr", "key": "/a.key"}}
    assert expand({"keys": [item]}, pytest.fail)["request"][0]["subject"] == "CN=a"


def test_an_option_of_the_key_in_request_is_refused_with_a_remedy():
    keys = [{"key": "/a.key", "request": {"path": "/a.csr", "certificate": "/a.pem"}}]
    with pytest.raises(OptionError, match="unsupported option certificate; certificate is an option of the key itself"):
        expand({"keys": keys}, pytest.fail)
