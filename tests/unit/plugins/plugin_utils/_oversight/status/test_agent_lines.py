# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status says why an agent's proof does not count."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import screen


@pytest.mark.parametrize(
    ("last_proof", "reason"),
    [
        (None, "no proof yet"),
        ("2025-06-01T00:00:00Z", "proof 2025-06-01 is too old"),
        ("2030-06-01T00:00:00Z", "was lost or removed, so needs a new proof"),
    ],
)
def test_an_unproven_agent_has_the_reason(last_proof, reason):
    agent = {"name": "ben", "groups": ["office"], "expires": "2040-01-01T00:00:00Z", "key_count": 1}
    row = {**agent, "state": "unproven", "last_proof": last_proof}
    assert screen._format_agent(row, "2030-06-01T12:00:00Z").startswith(f"ben (office): {reason}, ")
