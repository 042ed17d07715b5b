# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A remedy keeps its steps when it is joined, stored in a row, and read again."""

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import playbook_names, remedies
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import Remedy, offer

FREE_SPACE = {"text": "free some space", "action": "free_space"}
ARCHIVE = {"text": "run archive", "action": "run", "playbook": "archive"}


def test_joined_remedies_have_their_steps_in_order_and_not_repeated():
    joined = "First " + offer(**FREE_SPACE) + ", and then " + offer(**ARCHIVE)

    assert joined.text == "First free some space, and then run archive"
    assert remedies.list_steps([joined, offer(**FREE_SPACE), Remedy("wait")]) == [FREE_SPACE, ARCHIVE]


def test_one_text_can_stand_for_several_objects():
    offered = [offer("move it away", "move_file", path=path) for path in ("/a", "/b")]

    assert [step["path"] for step in remedies.list_steps(offered)] == ["/a", "/b"]


def test_an_error_that_is_rebuilt_from_its_row_has_the_remedy_once():
    row = FileError("the disk is full.", offer(**FREE_SPACE)).build_row()

    assert row == {
        "class": "FileError",
        "message": "the disk is full. Remedy: free some space",
        "remedies": [FREE_SPACE],
    }
    assert FileError(row["message"], remedies.read(row)).build_row() == row


def test_a_remedy_of_another_error_is_not_returned():
    FileError("it was handled", offer("run again", "repeat"))

    assert "remedies" not in FileError("run again").build_row()


def test_under_apply_the_play_is_repeated_in_place_of_a_playbook():
    with playbook_names.use(True):
        assert offer("run it", "run", playbook="apply").steps == ({"text": "run it", "action": "repeat"},)


def test_the_remedy_and_the_acceptance_begin_lines():
    line = remedies.format_line("it is lost", Remedy(f"recover it. {remedies.ACCEPTANCE_LABEL} {{}}"))

    assert remedies.break_lines(line).splitlines() == [
        "it is lost.",
        "Remedy: recover it.",
        f"{remedies.ACCEPTANCE_LABEL} {{}}",
    ]


def test_no_full_stop_follows_a_question():
    assert remedies.format_line("did you mean web1?", Remedy("Correct it")) == "did you mean web1? Remedy: Correct it"


def test_no_full_stop_follows_a_command_at_the_end_of_a_line():
    failure = remedies.format_line("It is lost", remedies.Remedy("Run ansible-playbook site.yml --limit web1,"))
    lines = remedies.break_lines(remedies.join_failures([failure, "So is another."])).splitlines()
    assert lines == ["It is lost.", "Remedy: Run ansible-playbook site.yml --limit web1,", "Also: So is another."]
