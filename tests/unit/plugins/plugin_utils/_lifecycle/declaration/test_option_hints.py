# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Options and values from other collections get a one-line hint."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration.module_items import (
    build_pass_lists,
)


@pytest.mark.parametrize(
    ("item", "message"),
    [
        ({"key": "/a", "usage": "tls"}, "/a: usage: .*use purpose: tls_server"),
        ({"key": "/a", "algorithm": "RSA"}, "such as rsa-3072"),
        ({"path": "/a"}, "/a: key is missing; path: use key for"),
        ({"path": "/a", "type": "RSA", "size": 4096}, "/a: unsupported option size, type; use algorithm.*; path: use"),
        ({"key": "/a", "size": 4096, "pasphrase": "x"}, r"did you mean passphrase\?\); size: use algorithm"),
        ({"key": "/a", "request": {"path": "/a.csr", "common_name": "a"}}, "use names, or request.subject"),
        ({"key": "/a", "purpose": "tls_server", "name": ["a"]}, "/a: unsupported option name; use names$"),
        ({"name": "/a"}, "unsupported option name; use key for the path of the key file$"),
        ({"key": "/a", "xyz": 1}, "unsupported option xyz; docs/reference/keys.md lists"),
    ],
)
def test_the_hint_is_one_line(item, message):
    with pytest.raises(OptionError, match=message) as raised:
        build_pass_lists(declarations.read([item]), None, has_groups=False, notifies=False)
    assert len(str(raised.value)) <= 160


def explain(*items):
    with pytest.raises(OptionError) as raised:
        build_pass_lists(declarations.read(items), None, has_groups=False, notifies=False)
    return str(raised.value).removeprefix("keyops_keys: ")


def test_one_error_names_the_mistakes_of_all_items():
    valid = {"key": "/valid", "usage": "signature"}
    mistaken = [
        {"key": "/a", "xyz": 1},
        {"key": "/b", "usage": "tls"},
        {"key": "/c", "purpose": "tls_server", "names": ["www.example..com"]},
    ]
    assert explain(valid, mistaken[0]) == "/a: unsupported option xyz; docs/reference/keys.md lists the options"
    assert explain(valid, *mistaken) == "; ".join(map(explain, mistaken))
    assert explain(*({"key": f"/{number}", "xyz": 1} for number in range(12))).endswith("; and 2 more")
