# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller takes over a host's remedies only in their documented form."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import remedy_rows
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_remedies

VALID = {"text": "move it away", "action": "move_file", "path": "/a"}


@pytest.fixture(autouse=True)
def _new_process(monkeypatch):
    monkeypatch.setattr(remedy_rows, "_offers", {})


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
    host_remedies.offer_again([other, VALID])

    assert remedy_rows.attach({"msg": "move it away"})["remedies"] == [VALID]


def test_a_host_cannot_have_the_result_searched_without_a_limit():
    remedies = [{"text": f"step {number}.", "action": "repeat"} for number in range(1000)]

    host_remedies.offer_again(remedies)

    assert remedy_rows.attach({"msg": [remedy["text"] for remedy in remedies]})["remedies"] == remedies[:100]
