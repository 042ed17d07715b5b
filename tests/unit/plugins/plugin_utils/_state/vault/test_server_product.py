# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which vault servers get policies with the capability ``scan``."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_product import (
    identify_product,
)


@pytest.mark.parametrize(
    ("health", "expected"),
    [
        ({"version": "2.7.0"}, True),
        ({"version": "2.10.1"}, True),
        ({"version": "3.0.0"}, True),
        ({"version": "2.6.1"}, False),
        ({"version": "2.4.0"}, False),
        ({"version": "1.15.0"}, False),
        ({"version": "2.7.0", "enterprise": False}, False),
        ({"version": "2.7.0+ent", "enterprise": True}, False),
        ({"version": ""}, False),
    ],
)
def test_only_openbao_from_2_7_supports_scans(health, expected):
    assert identify_product({**health, "cluster_id": "a"}).supports_scan is expected
