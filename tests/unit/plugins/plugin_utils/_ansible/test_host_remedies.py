# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller takes over a host's remedies only in their documented form."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_remedies

VALID = {"text": "move it away", "action": "move_file", "path": "/a"}


@pytest.mark.parametrize(
    "other",
    [
        "move it away",
        {"action": "repeat"},
        {**VALID, "text": ""},
        {**VALID, "path": ["/b"]},
        {**VALID, "{{ name }}": "x"},
        {**VALID, "action": "run", "playbook": "compromise", "keyops_compromised_host": "another"},
    ],
)
def test_only_well_formed_remedies_are_returned(other):
    reply = {"remedies": [other, VALID], "results": [{"key": "/a", "error": {"remedies": [VALID, other]}}]}

    host_remedies.restrict(reply)

    assert reply == {"remedies": [VALID], "results": [{"key": "/a", "error": {"remedies": [VALID]}}]}


@pytest.mark.parametrize("steps", [None, "move it away", VALID])
def test_steps_that_are_not_in_a_list_are_ignored(steps):
    rows = [{"remedies": steps}]

    host_remedies.restrict(rows)

    assert rows == [{"remedies": []}]


def test_the_steps_of_all_rows_together_have_a_limit():
    rows = [{"error": {"remedies": [{**VALID, "path": f"/{row}/{n}"} for n in range(400)]}} for row in range(4)]

    host_remedies.restrict({"results": rows})

    assert [len(row["error"]["remedies"]) for row in rows] == [400, 400, 200, 0]
