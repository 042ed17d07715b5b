# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code finishes what a release's killed runs left on a token (tests/released/write_token_notes.py)."""

from __future__ import annotations

import pytest
from hsm import rehearsals

from .recordings import ID_DIGITS, SINCE_1_3, Load

pytestmark = [SINCE_1_3, pytest.mark.needs("softhsm2", "opensc")]


def test_an_interrupted_removal_is_finished(load: Load) -> None:
    old = load("token-removal")
    token = old.attach_token()
    assert token.run(token.key("other", usage="authentication"))["changed"]
    assert not [label for label, ids in token.seen().items() if label != "other" and "Private" in ids]
    assert not list(token.state.glob("leftovers/*"))


def test_an_interrupted_replacement_is_finished(load: Load) -> None:
    old = load("token-replacement")
    token = old.attach_token()
    (row,) = token.run(old.facts["item"])["results"]
    assert row["key_id"] == old.facts["new"]
    assert token.seen()["www"]["Private"] == old.facts["new"][:ID_DIGITS]
    assert not list(token.state.glob("replaced/*"))


def test_an_untested_key_is_used_only_after_its_tests(load: Load) -> None:
    old = load("token-untested")
    token = old.attach_token()
    request = token.key(
        "www", usage="authentication", algorithm=None, path=str(old.directory / "www.csr"), subject="CN=www"
    )
    assert "untested" in token.csr(request)["msg"]
    assert not token.run(old.facts["item"])["changed"]
    assert token.csr(request)["changed"]


def test_the_next_rehearsal_removes_the_keys_of_an_interrupted_one(load: Load) -> None:
    token = load("token-rehearsal").attach_token()
    assert rehearsals.read_rows(rehearsals.rehearse(token))
    assert not token.seen()
    assert not list(token.state.glob("rehearsals/*"))
