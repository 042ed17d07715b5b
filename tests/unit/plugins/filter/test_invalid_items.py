# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The filter key_options reports the mistakes in keyops_keys alike for each module."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleTemplatePluginError

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options

KEYS = [{"key": "/a", "usage": "signature", "size": 3072}, {"key": "/b", "purpose": "tls"}]


@pytest.mark.parametrize("module", ["key_certificate", "csr"])
def test_the_error_names_each_invalid_item(module: str) -> None:
    with pytest.raises(
        AnsibleTemplatePluginError, match=r"^keyops_keys: /a: unsupported option size; .*; /b: purpose: "
    ):
        key_options(KEYS, module)


@pytest.mark.parametrize("module", ["key_certificate", "csr"])
def test_an_empty_request_is_refused(module: str) -> None:
    with pytest.raises(AnsibleTemplatePluginError, match="/a: request: must be a dictionary"):
        key_options([{"key": "/a", "request": None}], module, "self_signed")


@pytest.mark.parametrize("module", ["lost_key_info", "key_recovery", "recovery_request", "key_services"])
def test_a_refused_item_blocks_no_module_of_a_recovery(module: str) -> None:
    odd = {"key": "/odd.key", "usage": "signature", "subject": "CN=a", "key_owner": 83}
    items = key_options([odd, {"key": "/valid.key", "usage": "key_transport"}], module, None, True)

    assert len(items) == 2
    assert items[0].get("key_owner", "83") == "83"
