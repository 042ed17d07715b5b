# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A task that may use a shared HSM waits for the others, and no other task reads the inventory or locks anything."""

from __future__ import annotations

import os

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import TokenError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import hsm_keys, shared_hsms

WWW = "pkcs11:token=ops;object=www?module-path=/lib/hsm.so"
DECLARED = [{"key": WWW, "shared_hsm": "cluster"}, {"key": "/etc/a.key", "shared_hsm": "file"}, {"key": WWW + "2"}]


@pytest.mark.parametrize(
    ("declared", "options", "names"),
    [
        (DECLARED, {"tokens": [{"uri": "pkcs11:token=ops"}]}, {"cluster"}),
        (DECLARED, {"keys": [{"key": "/etc/a.key"}]}, set()),
        ([], {"keys": [{"key": WWW, "shared_hsm": "own"}]}, {"own"}),
        ([{"key": WWW}], {"keys": [{"key": WWW}]}, set()),
    ],
)
def test_task_with_a_token_uses_the_hsms_that_it_or_its_host_declares(declared, options, names):
    variables = {"inventory_hostname": "web1", "keyops_keys": declared}
    sharing = shared_hsms.DeclaredSharing(Templar(DataLoader()), variables)
    assert {key.hsm for key in sharing.list_keys("web1", options)} == names


def test_library_and_spelling_do_not_distinguish_shared_keys():
    key = hsm_keys.read_item(DECLARED[0])
    assert key == hsm_keys.read_item({"key": "pkcs11:object=www;token=ops?module-path=/b", "shared_hsm": "cluster"})
    assert key != hsm_keys.read_item({"key": WWW, "shared_hsm": "other"})


@pytest.mark.parametrize("check_mode", [False, True])
def test_lock_excludes_other_processes_from_that_hsm_only(tmp_path, monkeypatch, check_mode):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr(shared_hsms, "_TIMEOUT", 0)
    with shared_hsms.hold(["cluster"], check_mode), shared_hsms.hold(["cluster"], check_mode):
        monkeypatch.setattr(os, "getpid", lambda: 1)  # flock excludes another descriptor like another process
        with shared_hsms.hold(["other"], check_mode), pytest.raises(TokenError, match="uses the HSM cluster"):
            shared_hsms.hold(["cluster"], check_mode).__enter__()
    assert (tmp_path / "keyops-controller").exists() != check_mode
