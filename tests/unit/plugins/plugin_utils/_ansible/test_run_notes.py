# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notes only save work: a run that cannot write one searches all hosts."""

import errno
import os
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins, run_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal import token_removal


def test_no_note_counts_after_one_was_lost(monkeypatch):
    memory = run_logins.RunMemory()
    monkeypatch.setattr(run_logins, "_run", memory)
    run_notes.add("key", "web1")
    assert run_notes.read("key") == {"web1"}

    with mock.patch.object(os, "write", side_effect=OSError(errno.ENOSPC, "full")):
        run_notes.add("key", "web2")
    assert run_notes.read("key") == set()
    assert run_notes.find_host("key", ["web1", "web2"], lambda hosts: hosts[-1] if hosts else None) == "web2"
    memory.close()


def test_a_full_disk_only_loses_the_prediction_that_a_host_leaves_a_key(monkeypatch):
    memory = run_logins.RunMemory()
    monkeypatch.setattr(run_logins, "_run", memory)
    token_removal.predict_leaving("web1", ["key"])
    assert token_removal._read_predicted_leavers("key") == {"web1"}

    with mock.patch.object(os, "write", side_effect=OSError(errno.ENOSPC, "full")):
        token_removal.predict_leaving("web2", ["key"])
    assert token_removal._read_predicted_leavers("key") == set()
    memory.close()
