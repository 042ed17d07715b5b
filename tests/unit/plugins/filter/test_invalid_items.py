# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The filters that validate the items of keyops_keys report their mistakes alike."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest

from ansible_collections.keyops.lifecycle.plugins.filter.by_issuer import by_issuer
from ansible_collections.keyops.lifecycle.plugins.filter.crl_renewals import crl_renewals
from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.plugin_errors import FilterFailed

KEYS = [{"key": "/a", "usage": "signature", "size": 3072}, {"key": "/b", "purpose": "tls"}]


@pytest.mark.parametrize(
    "read_items",
    [by_issuer, crl_renewals, partial(key_options, module="key_certificate"), partial(key_options, module="csr")],
)
def test_the_error_names_each_invalid_item(read_items: Callable[..., object]) -> None:
    with pytest.raises(FilterFailed, match=r"^keyops_keys: /a: unsupported option size; .*; /b: purpose: "):
        read_items(KEYS)


@pytest.mark.parametrize("read_items", [by_issuer, crl_renewals])
def test_an_empty_request_is_refused(read_items: Callable[..., object]) -> None:
    with pytest.raises(FilterFailed, match="/a: request: must be a dictionary"):
        read_items([{"key": "/a", "request": None}], "self_signed")
