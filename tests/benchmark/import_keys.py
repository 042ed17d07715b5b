# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook import_keys on 200 and 2,000 PFX files, compared with a loop of key_archive over owners.

Both run at -vvvv with the connection local, so the CPU time and memory are those of controller and host together. A
wrong result ends the benchmark: each file must be in the report, the vault must have exactly the encryption keys, no
password may be in any output, and one owner must get their keys back.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(CHECKOUT / "tests/lib"), str(CHECKOUT / ".build/collections")]

from key_files import old_archive
from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

LOOP_OWNERS = 20
#: A small process between this one and Ansible, since a child's peak memory starts at its parent's.
_MEASURE = """
import resource, subprocess, sys
code = subprocess.call(sys.argv[1:], stderr=subprocess.STDOUT)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(code, used.ru_utime + used.ru_stime, used.ru_maxrss, file=sys.stderr)
"""


@dataclass(frozen=True)
class Measured:
    code: int
    seconds: float
    megabytes: float
    output: str


def play(scene: story.Scene, playbook: object, variables: dict, *arguments: str) -> Measured:
    """One run, with the CPU seconds of all its processes and the peak memory of the largest."""
    common = {
        "keyops_host": "office",
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": str(scene.folder / "state"),
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
    }
    (scene.folder / "variables.json").write_text(json.dumps({**common, **variables}))
    command = ["ansible-playbook", "-vvvv", "-i", "office,", playbook, "-e", "@variables.json", *arguments]
    done = subprocess.run(
        [sys.executable, "-c", _MEASURE, *map(str, command)],
        cwd=scene.folder,
        env={
            name: value for name, value in os.environ.items() if name != "ANSIBLE_CALLBACK_PLUGINS"
        },  # as users run it
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=True,
    )
    code, seconds, kilobytes = done.stderr.split()
    return Measured(int(code), float(seconds), int(kilobytes) / 1024, done.stdout)


def measure_loop(directory: Path) -> float:
    """CPU seconds for each owner, without the start of Ansible. Each owner needs a directory of their own."""
    scene, owners = story.create_scene(directory), []
    for number in range(LOOP_OWNERS + 1):
        archive = old_archive.Archive(directory / f"owner{number}")
        old_archive.fill_archive(archive, 1)
        keys = [
            {"key": str(archive.directory / name), "passphrase": password, "usage": "key_transport"}
            for name, _owner, password in archive.rows
        ]
        owners.append({"name": f"owner{number}", "items": keys})
    options = {name: f"{{{{ keyops_{name} }}}}" for name in ("vault", "recovery_groups", "state_dir")}
    options.update(key_owner="{{ item.name }}", keys="{{ item['items'] }}")
    task = {"keyops.lifecycle.key_archive": options, "loop": "{{ owners }}"}
    (directory / "loop.json").write_text(json.dumps([{"hosts": "office", "gather_facts": False, "tasks": [task]}]))
    one, many = (play(scene, "loop.json", {"owners": some}) for some in (owners[:1], owners[1:]))
    assert one.code == many.code == 0, many.output[-4000:]
    return (many.seconds - one.seconds) / (LOOP_OWNERS - 1)


def measure_import(directory: Path, owners: int) -> dict[str, Measured]:
    """Check mode, the first run and a second one."""
    scene, archive = story.create_scene(directory), old_archive.Archive(directory / "old")
    expected, report = old_archive.fill_archive(archive, owners), directory / "report.csv"
    paths = {"dir": archive.directory, "list": archive.write_list(), "report": report}
    variables: dict[str, object] = {f"keyops_import_{name}": str(path) for name, path in paths.items()}
    variables["keyops_audit_accepted"] = old_archive.build_acceptances(archive, expected)
    runs = {}
    for name, arguments in (("--check", ["--check"]), ("first run", []), ("second run", [])):
        run = runs[name] = play(scene, "keyops.lifecycle.import_keys", variables, *arguments)
        assert run.code == 0 and f"{owners // 5} dual-use" in run.output, run.output[-4000:]
        assert re.findall(r"^office .* changed=(\d+)", run.output, re.MULTILINE) == [str(int(name != "second run"))]
        seen = run.output + (report.read_text() if report.exists() else "")
        assert not any(password in seen for _file, _owner, password in archive.rows)
    old_archive.check_report(report, expected)
    with open_vault({"path": str(scene.vault_path)}, True) as vault:
        stored = sorted((record.key_id, record.key_owner) for record in records.iterate_all_valid(vault))
    assert stored == sorted((key.key_id, key.owner) for key in expected.values() if key.state == "archived")
    owner = f"user{owners - 2}@example.com"
    assert old_archive.recover_history(scene, owner) == {key.key_id for key in expected.values() if key.owner == owner}
    return runs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--owners", type=int, default=1000, help="of the larger archive; a multiple of 100")
    owners = parser.parse_args().owners
    with tempfile.TemporaryDirectory() as directory:
        loop = measure_loop(Path(directory, "loop"))
        print(f"loop of key_archive: {loop:.2f} CPU seconds per owner", flush=True)
        runs = {count: measure_import(Path(directory, str(count)), count) for count in (owners // 10, owners)}
    for count, named in runs.items():
        for name, run in named.items():
            figures = f"{run.seconds:.1f} CPU seconds, {run.seconds / count:.3f} per owner, {run.megabytes:.0f} MB"
            print(f"{2 * count} files of {count} owners, {name}: {figures}")
    small, large = (named["first run"] for named in runs.values())
    goals = {
        "CPU per owner, compared with the loop": (large.seconds / owners / loop, 0.12),
        "peak memory, compared with a tenth of the files": (large.megabytes / small.megabytes, 1.2),
    }
    for name, (ratio, goal) in goals.items():
        print(f"{name}: {ratio:.3f}, goal {goal}{' missed' if ratio > goal else ''}")


if __name__ == "__main__":
    main()
