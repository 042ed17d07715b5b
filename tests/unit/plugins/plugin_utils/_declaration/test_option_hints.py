# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Options and values from other collections get a one-line hint."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._declaration.declared_keys import expand


@pytest.mark.parametrize(
    ("item", "message"),
    [
        ({"key": "/a", "usage": "tls"}, "/a: usage: .*use purpose: tls_server"),
        ({"key": "/a", "algorithm": "RSA"}, "such as rsa-3072"),
        ({"path": "/a"}, "/a: key is missing; path: use key for"),
        ({"path": "/a", "type": "RSA", "size": 4096}, "/a: unsupported option size, type; use algorithm.*; path: use"),
        ({"key": "/a", "size": 4096, "pasphrase": "x"}, r"did you mean passphrase\?\); size: use algorithm"),
        ({"key": "/a", "request": {"path": "/a.csr", "common_name": "a"}}, "use names, or request.subject"),
        ({"key": "/a", "xyz": 1}, "unsupported option xyz; docs/reference/keys.md lists"),
    ],
)
def test_the_hint_is_one_line(item, message):
    with pytest.raises(OptionError, match=message) as raised:
        expand({"keys": [item]}, pytest.fail)
    assert len(str(raised.value)) <= 160
