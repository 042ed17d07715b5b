# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code finishes the rotations that a release began on a token (tests/released/write_tokens.py)."""

from __future__ import annotations

import pytest
from faults import outside

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options

from .recordings import ID_DIGITS, Load


@pytest.mark.needs("softhsm2", "opensc")
def test_pending_rotations_are_finished(load: Load) -> None:
    old = load("token")
    token = old.attach_token()
    host = old.scene.machine("mail1")
    host.store = token.store
    keys = key_options(old.facts["items"], "key_rotation")

    def list_states() -> list[str]:
        return [row["state"] for row in host.run("key_rotation_info", keys=keys)["results"]]

    assert list_states() == ["ready", "switched"]
    host.run("key_rotation", keys=keys)
    host.run("key_rotation", keys=keys, state="announced")
    assert list_states() == ["current", "current"]

    predecessor = old.facts["old"]["mail"]
    private_keys = {label: ids["Private"] for label, ids in token.seen().items()}
    assert private_keys == {
        "mail": old.facts["new"]["mail"][:ID_DIGITS],
        "tls": old.facts["new"]["tls"][:ID_DIGITS],
        f"mail.{predecessor[:16]}": predecessor[:ID_DIGITS],
    }


@pytest.mark.parametrize("generation", ["old", "new"])
def test_both_keys_of_a_pending_rotation_are_recoverable(load: Load, generation: str) -> None:
    old = load("token")
    key_id = old.facts[generation]["mail"]
    recovered = old.recover(key_id, "mail1", allow_file=True)
    assert outside.key_id(recovered) == key_id
