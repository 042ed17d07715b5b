# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A request on a new host, where an earlier task makes the requester's key."""

from __future__ import annotations

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import predictions
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyNotFound, KeyopsError, OptionError


def test_a_check_run_asks_before_the_requester_has_a_key(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    owner, recovery = scene.machine("mail1"), scene.machine("recovery")
    scene.generate(owner)
    scene.archive(owner)
    to_be_made = {name: str(recovery.folder / name) for name in ("signing_key", "signing_certificate")}
    options: dict[str, object] = {"key_owner": owner.name, "reason": "a test", **to_be_made}
    monkeypatch.setitem(predictions._state, "is_check_mode", False)
    with pytest.raises(KeyNotFound):
        recovery.run("recovery_request", **options)

    predictions.enter_check_mode()
    predicted = recovery.run("recovery_request", check_mode=True, **options)
    assert (predicted["changed"], predicted["request_id"]) == (True, None)
    (warning,) = predicted["warnings"]
    assert to_be_made["signing_key"] in warning
    with pytest.raises(OptionError):
        recovery.run("recovery_request", check_mode=True, **{**options, "reason": " "})
    with pytest.raises(KeyopsError):
        recovery.run("recovery_request", check_mode=True, **{**options, "key_owner": "nobody"})
