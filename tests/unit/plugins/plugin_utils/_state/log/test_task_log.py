# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Events tell what hosts say, without what a terminal would act on."""

from __future__ import annotations

from pathlib import Path
from unittest import mock

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

_EVIL = "/etc/\x1b[2J\r\nmail\u202e.key"
_PLAIN = "/etc/\\u001b[2J\\u000d\\u000amail\\u202e.key"


def test_no_control_characters_of_hosts_in_events(tmp_path: Path) -> None:
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault.db")}, may_create=True) as vault:
        task = ControllerTask({}, vault, False, "mail1", "ops", print)
        task.log.write("export", "success", [("ab" * 32, f"pkcs12 {_EVIL}")], f"key owner {_EVIL}")
        with pytest.raises(FileError), task.log.refusals_recorded("export", []):
            raise FileError(f"{_EVIL}: it cannot be read")
        names = ["events/000000000001", "events/000000000002"]
        contents = vault.read(names)
    first, second = (event_statement.parse(contents[name]) for name in names)
    assert first.keys == (("ab" * 32, f"pkcs12 {_PLAIN}"),) and first.detail == f"key owner {_PLAIN}"
    assert second.detail == f"FileError: {_PLAIN}: it cannot be read"


def test_a_task_identifies_its_log_again_only_if_that_has_not_grown(tmp_path: Path) -> None:
    with (
        open_vault({"backend": "sqlite", "path": str(tmp_path / "vault.db")}) as vault,
        mock.patch.object(known_heads, "_identify_log", wraps=known_heads._identify_log) as identify,
    ):
        log = ControllerTask({}, vault, False, "mail1", "ops", print).log
        heads = [log.write("export", "success", [], "") for _event in range(3)]
        assert identify.call_count == 1
        log.remember_head(heads[0])
        assert identify.call_count == 2
        assert set(known_heads._read_stored_heads(vault).values()) == set(heads)
