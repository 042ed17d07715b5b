# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""kill -9 after each step of provisioning: every key file is whole or absent, and the next run finishes the job."""

from __future__ import annotations

import fcntl
import itertools
import os
import stat

import pytest
from faults.killing import die_after

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file

KEYS = 3
#: Every call that changes what a killed process leaves behind. A new temporary file is locked as soon as it exists.
EFFECTS = [(os, name) for name in ("mkdir", "fchown", "fchmod", "write", "link", "rename", "unlink")]
EFFECTS.append((fcntl, "flock"))


def provision_and_die(host, items, effects):
    """Provision in a process that is killed after this number of effects; return whether it got that far."""
    pid = os.fork()
    if pid == 0:
        # The child leaves without any of the test runner's exits.
        try:
            die_after(effects, lambda: host.run(*items), EFFECTS)
            os._exit(0)
        finally:
            os._exit(1)
    status = os.waitpid(pid, 0)[1]
    assert os.WIFSIGNALED(status) or status == 0, "provisioning failed"
    return os.WIFSIGNALED(status)


def check_files(host, algorithm):
    """Every named file is a whole and sound key with its final mode; returns their number, and the hidden files."""
    names = os.listdir(host.keys)
    for name in names:
        path = host.keys / name
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        if not name.startswith("."):
            key = key_file.load(path.read_bytes(), None)
            key_file.validate_and_load(key)
            assert (key.facts.algorithm, key.facts.bound_usage) == (algorithm, "key_agreement")
    hidden = [name for name in names if name.startswith(".")]
    return len(names) - len(hidden), hidden


@pytest.mark.parametrize("files", ["nameless", "hidden"])
def test_creating(host, files, monkeypatch):
    """With nameless files nothing is left over at once; without them, after the next run."""
    if files == "hidden":
        monkeypatch.delattr(os, "O_TMPFILE")
    parts = set()
    for number in itertools.count(1):
        folder = host.keys / str(number)
        folder.mkdir()
        twin = type(host)(folder)
        items = [twin.key(str(name), usage="key_agreement") for name in range(KEYS)]
        if not provision_and_die(twin, items, number):
            break
        whole, hidden = check_files(twin, "ec-p256")
        parts.add(whole)
        assert files == "hidden" or hidden == []
        kept = {name: twin.snapshot()[name] for name in twin.snapshot() if not name.startswith(".")}
        result = twin.run(*items)
        assert [row["action"] for row in result.results].count("kept") == whole
        assert {name: twin.snapshot()[name] for name in kept} == kept
        assert check_files(twin, "ec-p256") == (KEYS, [])
        assert twin.run(*items).changed is False
    assert parts == set(range(KEYS + 1)), "kills came before, between and after the keys"


def test_replacing(host):
    """Every file is the old key or a new one; hidden files of that instant are gone after the next run."""
    items = [host.key(str(name), usage="key_agreement") for name in range(KEYS)]
    host.run(*items)
    again = [{**item, "regenerate": "always", "destroy_unarchived": True} for item in items]
    parts = set()
    for number in itertools.count(1):
        before = host.snapshot()
        if not provision_and_die(host, again, number):
            break
        assert check_files(host, "ec-p256")[0] == KEYS
        after = host.snapshot()
        parts.add(sum(after[name] != before[name] for name in before))
        assert host.run(*items).changed is False
        assert check_files(host, "ec-p256") == (KEYS, [])
    assert parts == set(range(KEYS + 1)), "kills came before, between and after the replacements"
