# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A result has the remedies whose texts it shows."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import remedy_rows


@pytest.fixture(autouse=True)
def _new_process(monkeypatch):
    monkeypatch.setattr(remedy_rows, "_offers", {})


def test_remedies_are_in_the_order_of_the_message_and_not_repeated():
    second = remedy_rows.offer('run "archive"', "run", playbook="archive")
    first = remedy_rows.offer("free some space", "free_space")
    remedy_rows.offer("free some space", "free_space")

    result = remedy_rows.attach({"msg": f"the disk is full; {first}, and then {second}"})

    assert result["remedies"] == [
        {"text": "free some space", "action": "free_space"},
        {"text": 'run "archive"', "action": "run", "playbook": "archive"},
    ]


def test_one_text_can_stand_for_several_objects():
    for path in ("/a", "/b"):
        text = remedy_rows.offer("move it away", "move_file", path=path)

    result = remedy_rows.attach({"results": [{"error": {"message": text}}]})

    assert [remedy["path"] for remedy in result["remedies"]] == ["/a", "/b"]


def test_the_remedy_of_an_error_that_was_handled_is_not_returned():
    text = remedy_rows.offer("run again", "repeat")
    result = {"changed": True, "invocation": {"module_args": {"reason": text}}}

    assert remedy_rows.attach(result) == result
