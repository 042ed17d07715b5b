# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A module from the warm process (tests/tools/preload.py) sees the same as in a Python of its own."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

SERVER = Path(__file__).resolve().parents[2] / "tools" / "preload.py"
ASKED = "served = 'preload' in open('/proc/self/cmdline').read()"
MODULE = """
import os, sys
umask = os.umask(0)
print(sys.argv, sys.stdin.read(), os.getcwd(), umask, os.environ["MARK"], flush=True)
print("to the other file", file=sys.stderr)
sys.exit(3)
"""


def run(module: str, folder: Path, *server: object, shell: str = "umask 027; {python} <module; echo $?") -> list[str]:
    """What the module wrote, and its exit code; it is the input of a Python, as Ansible starts it."""
    (folder / "module").write_text(module)
    command = [*map(str, server), "sh", "-c", shell.format(python=sys.executable)]
    environment = {**os.environ, "MARK": "a b\n"}
    environment.pop("KEYOPS_PRELOAD", None)
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    return [done.stdout, done.stderr]


def test_a_module_sees_what_it_sees_in_a_python_of_its_own(tmp_path: Path) -> None:
    alone = run(MODULE, tmp_path)
    assert alone[0].endswith("\n3\n")
    assert run(MODULE, tmp_path, sys.executable, SERVER) == alone


@pytest.mark.needs("namespaces")
def test_what_a_running_python_cannot_change_takes_a_new_process(tmp_path: Path) -> None:
    module = f"{ASKED}\nprint(served)"
    unshare = "unshare --net" if os.geteuid() == 0 else "unshare --map-root-user --net"
    here = "{python} <module; LD_PRELOAD= {python} <module; " + unshare + " {python} <module"
    printed, dummy = run(module, tmp_path, sys.executable, SERVER, shell=here)
    assert printed.split() == ["True", "False", "False"]


def test_a_killed_module_ends(tmp_path: Path) -> None:
    module = "import os, time\nopen('pid', 'w').write(f'{os.getpid()}.')\ntime.sleep(600)"
    here = "{python} <module & while ! grep -q '[.]' pid; do sleep 0.05; done; kill -9 $!; wait; cat pid"
    printed, dummy = run(module, tmp_path, sys.executable, SERVER, shell=here)
    deadline = time.monotonic() + 60
    while Path(f"/proc/{printed.rstrip('.')}").exists():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_a_slow_key_derivation_is_computed_once_for_all_processes(tmp_path: Path) -> None:
    module = """
import hashlib, os, sys
for password, salt in ((b"a", b"b"), (b"a", b"c"), (b"", b"ab")):
    print(hashlib.pbkdf2_hmac("sha256", password, salt, 50_000).hex())
directory = os.path.dirname(os.environ.get("KEYOPS_PRELOAD", "./"))
print(sum(name.startswith("derived-") for name in os.listdir(directory)), file=sys.stderr)
"""
    shell = "{python} <module; {python} module"
    computed, _counts = run(module, tmp_path, shell=shell)
    shared, counts = run(module, tmp_path, sys.executable, SERVER, shell=shell)
    assert shared == computed
    assert counts.split() == ["3", "3"]


def test_the_workers_of_a_play_share_their_logins_and_plays_do_not(tmp_path: Path) -> None:
    """The first play has its own Python, so it shows that the collection creates the cache before Ansible forks."""
    lookup = """
import sys
from ansible.plugins.lookup import LookupBase
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import token_cache

class LookupModule(LookupBase):
    def run(self, terms, variables):
        count = (token_cache.get_value("count") or 0) + 1
        token_cache.set_value("count", count)
        return [f"<{count} {'warm' if 'warm_process' in sys.modules else 'own'}>"]
"""
    (tmp_path / "lookup_plugins").mkdir()
    (tmp_path / "lookup_plugins/count.py").write_text(lookup)
    count = {"debug": {"msg": "{{ lookup('count') }}"}}
    tasks = [{"keyops.lifecycle.lifecycle_log_info": {}, "when": False}, count, count]
    (tmp_path / "play.json").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))

    shell = "for run in 1 2 3 4; do ansible-playbook play.json </dev/null; done"
    printed, errors = run("", tmp_path, sys.executable, SERVER, shell=shell)

    assert re.findall("<(.*)>", printed) == ["1 own", "2 own"] + ["1 warm", "2 warm"] * 3, errors
