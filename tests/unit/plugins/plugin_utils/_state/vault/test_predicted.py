# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The view of a vault for check mode shows writes and destructions, and never passes them on."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.predicted import PredictedVault

STORED = f"sealed/{'a' * 64}"
NEW = f"sealed/{'b' * 64}"


@pytest.fixture
def vault(tmp_path):
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault.db")}, False, True) as opened:
        opened.create({STORED: b"stored"})
        yield opened


def test_a_created_object_is_only_in_the_view(vault):
    view = PredictedVault.of(vault)
    assert view.create({NEW: b"new", STORED: b"other"}) == {NEW}
    assert view.read([NEW, STORED]) == {NEW: b"new", STORED: b"stored"}
    assert vault.list("sealed/") == [STORED]


def test_a_destroyed_object_is_hidden_and_its_name_stays_taken(vault):
    view = PredictedVault.of(vault)
    view.destroy([STORED])
    assert not view.exists([STORED])
    assert view.read([STORED]) == {}
    assert not view.create({STORED: b"again"})
    assert vault.read([STORED]) == {STORED: b"stored"}


def test_a_callers_view_is_reused(vault):
    view = PredictedVault.of(vault)
    assert PredictedVault.of(view) is view


def test_a_write_is_predicted_without_permission_to_list(vault, monkeypatch):
    def refuse(*_arguments: object) -> None:
        raise VaultForbidden("the archiver may not list freezes")

    vault.create({"freezes/owner/1": b"old"})
    monkeypatch.setattr(vault, "_list", refuse)
    view = PredictedVault.of(vault)
    assert view.create({"freezes/owner/1": b"new", "freezes/owner/2": b"new"}) == {"freezes/owner/2"}
    assert not view.create({"freezes/owner/2": b"newer"})
