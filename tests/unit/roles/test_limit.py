# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Under any --limit, every playbook does its work, warns that it has none, or fails, with a remedy that works."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml
from plays import story

CHECKOUT = Path(__file__).resolve().parents[3]
WITHOUT_LIMIT = "Run the playbook without --limit"


@dataclass(frozen=True)
class Row:
    """A limit that leaves a playbook nothing to do, what the error says it excludes, and the suggested limit."""

    limit: str
    excluded: str
    suggestion: str | None
    has_inventory: bool = True
    only_warns: bool = False


CONTROLLER = Row("mail1", "localhost", "mail1,localhost")
ONE_HOST = Row("mail2", "mail1 (keyops_host)", "mail2,mail1")
ANY_HOSTS = Row("localhost", "every host of keyops_hosts", "localhost,mail1", only_warns=True)
HOSTS_WITH_WORK = Row("mail2", "every host that has keyops_", "mail2,mail1", only_warns=True)
TABLE = {
    "adopt": ANY_HOSTS,
    "agents": CONTROLLER,
    "apply": HOSTS_WITH_WORK,
    "archive": HOSTS_WITH_WORK,
    "audit": ANY_HOSTS,
    "check_vault": Row("mail1", "localhost", None, has_inventory=False),
    "compromise": Row("mail1", "localhost", None),
    "decide": CONTROLLER,
    "deliver": HOSTS_WITH_WORK,
    "deposit": CONTROLLER,
    "drill": ONE_HOST,
    "hold": CONTROLLER,
    "import_keys": ONE_HOST,
    "issue_cards": HOSTS_WITH_WORK,
    "merge": CONTROLLER,
    "migrate": CONTROLLER,
    "people": HOSTS_WITH_WORK,
    "prepare": ANY_HOSTS,
    "provision": HOSTS_WITH_WORK,
    "recover": ONE_HOST,
    "recover_data": ONE_HOST,
    "request": ONE_HOST,
    "restore_host": ONE_HOST,
    "retire_host": ONE_HOST,
    "rotate": HOSTS_WITH_WORK,
    "status": CONTROLLER,
    "validate": CONTROLLER,
    "vault": CONTROLLER,
    "verify_deposit": CONTROLLER,
    "verify_log": CONTROLLER,
}
#: Any attempt to contact one of these hosts fails, because the connection plugin does not exist.
UNREACHABLE = """
mail1 keyops_keys=[] keyops_people=[] keyops_exports=[] keyops_recovery_groups=[]
mail2
localhost
[all:vars]
ansible_connection=no_such_plugin
ansible_become=true
"""


@dataclass(frozen=True)
class Outcome:
    """The exit status and the output of ansible-playbook."""

    status: int
    text: str

    @property
    def suggestion(self) -> list[str]:
        """Return the arguments that the error or warning suggests, as a shell would split them."""
        found = re.search(rf'{WITHOUT_LIMIT}, or with (--limit [^"\s]*)', " ".join(self.text.split()))
        return shlex.split(found[1]) if found else []

    def assert_refused(self, cause: str) -> None:
        """Check that the run failed for this cause, in its first play."""
        assert self.status != 0 and cause in " ".join(self.text.split()), self.text
        assert self.text.count("\nTASK [") - self.text.count("\nTASK [Start the job's result]") <= 1, self.text

    def assert_warned(self, cause: str) -> None:
        """Check that the run succeeded with this warning, and changed nothing."""
        assert self.status == 0 and cause in " ".join(self.text.split()), self.text
        assert "[WARNING]: This playbook has no work" in self.text and "changed: [" not in self.text, self.text

    def assert_done(self, evidence: str) -> None:
        """Check that the run succeeded and printed this text."""
        assert self.status == 0 and evidence in self.text, self.text


def run(directory: Path, playbook: str, *arguments: str, strategy: str = "linear") -> Outcome:
    """Run a playbook of the collection or a file, with the inventory in the directory if there is one."""
    command = [str(CHECKOUT / "tests/tools/with-env"), "ansible-playbook"]
    for inventory in directory.glob("hosts.*"):
        command += ["-i", str(inventory)]
    command.append(playbook if "." in playbook else f"keyops.lifecycle.{playbook}")
    done = subprocess.run(
        [*command, *arguments],
        cwd=directory,
        env={**os.environ, "ANSIBLE_STRATEGY": strategy},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    return Outcome(done.returncode, done.stdout + done.stderr)


@pytest.fixture
def fleet(tmp_path: Path) -> Path:
    """Return a directory with an inventory without localhost: mail1 has an archived key, and mail2 has none."""
    scene = story.create_scene(tmp_path / "scene")
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    scene.prove_once()
    (tmp_path / "key-id").write_text(key_id)
    scene.requester(host)
    hosts = {name: {"keyops_state_dir": str(scene.machine(name).folder / "state")} for name in ("mail1", "mail2")}
    hosts["mail1"]["keyops_keys"] = [{"key": str(tmp_path / "login.key"), "usage": "signature", "algorithm": "ec-p256"}]
    (tmp_path / "empty").mkdir()
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
        "keyops_audit_crypttab": "",
        "keyops_audit_paths": [str(tmp_path / "empty")],
        "keyops_requester_key": str(host.folder / "requester.key"),
        "keyops_requester_certificate": str(host.folder / "requester.pem"),
        "keyops_reason": "a test",
    }
    inventory = {"all": {"vars": variables, "children": {"mail": {"hosts": hosts}}}}
    (tmp_path / "hosts.json").write_text(json.dumps(inventory))
    return tmp_path


def test_every_playbook_has_a_row_and_begins_with_the_check() -> None:
    paths = sorted(CHECKOUT.glob("playbooks/*.yml"))
    assert {path.stem for path in paths} == set(TABLE)
    for path in paths:
        first = yaml.safe_load(path.read_text())[0]
        assert first.get("ansible.builtin.import_playbook") in ("imports/check_hosts.yml", "imports/any_host.yml"), path


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("playbook", [name for name, row in TABLE.items() if row.only_warns])
def test_a_limit_that_leaves_no_work_is_a_warning(tmp_path: Path, playbook: str) -> None:
    row = TABLE[playbook]
    (tmp_path / "hosts.ini").write_text(UNREACHABLE.replace("mail2", "mail2 ansible_connection=local"))
    outcome = run(tmp_path, playbook, "--limit", row.limit, "-e", "ansible_become=false")
    outcome.assert_warned(f"excludes {row.excluded}")
    assert outcome.suggestion == ["--limit", f"{row.suggestion},"]


def test_keys_that_an_excluded_play_would_declare_are_not_missed(tmp_path: Path) -> None:
    (tmp_path / "hosts.ini").write_text("mail1\nmail2\nlocalhost\n")
    run(tmp_path, "provision", "--limit", "localhost").assert_warned("No host has keyops_keys")
    run(tmp_path, "provision", "--limit", "mail*").assert_refused("No host has keyops_keys")
    run(tmp_path, "provision", "--limit", "mail2", "-e", "keyops_key=x").assert_refused("did you mean keyops_keys?")


def test_a_condition_on_an_import_needs_no_variable_of_localhost(fleet: Path) -> None:
    inventory = json.loads((fleet / "hosts.json").read_text())
    inventory["all"]["children"]["mail"]["vars"] = {"has_vault": True, "is_obsolete": False}
    (fleet / "hosts.json").write_text(json.dumps(inventory))
    site = [
        {"import_playbook": "keyops.lifecycle.retire_host", "vars": {"keyops_host": "mail2"}, "when": "is_obsolete"},
        {"import_playbook": "keyops.lifecycle.check_vault", "when": "has_vault"},
    ]
    (fleet / "site.json").write_text(json.dumps(site))
    run(fleet, "site.json").assert_done("The vault can be read")


def test_a_retirement_without_an_inventory_needs_localhost(tmp_path: Path) -> None:
    arguments = ["-e", "keyops_host=mail1 keyops_host_is_gone=true"]
    run(tmp_path, "retire_host", *arguments, "--limit", "mail1").assert_refused("--limit excludes localhost")


@pytest.mark.full(except_first=3)
@pytest.mark.parametrize("playbook", [name for name, row in TABLE.items() if not row.only_warns])
def test_a_limit_that_leaves_no_work_is_refused(tmp_path: Path, playbook: str) -> None:
    row = TABLE[playbook]
    if row.has_inventory:
        (tmp_path / "hosts.ini").write_text(UNREACHABLE)
    outcome = run(tmp_path, playbook, "--limit", row.limit, "-e", "keyops_host=mail1")
    outcome.assert_refused(f"excludes {row.excluded}")
    outcome.assert_refused(WITHOUT_LIMIT)
    assert outcome.suggestion == (["--limit", f"{row.suggestion},"] if row.suggestion else [])


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("suggestion", sorted({row.suggestion for row in TABLE.values() if row.suggestion}))
def test_every_play_has_a_host_under_the_suggested_limit(tmp_path: Path, suggestion: str) -> None:
    (tmp_path / "hosts.ini").write_text(UNREACHABLE)
    playbooks = [f"keyops.lifecycle.{name}" for name, row in TABLE.items() if row.suggestion == suggestion]
    outcome = run(tmp_path, *playbooks, "--list-hosts", "--limit", f"{suggestion},", "-e", "keyops_host=mail1")
    outcome.assert_done("hosts (1)")
    without_hosts = [play for play in outcome.text.split("play #") if "hosts (0)" in play]
    # retire_host learns only during the run which other hosts need its CRLs.
    assert all("Give the members the new CRLs" in play for play in without_hosts), without_hosts


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("limit", ["mail", "!mail1", "@limit.txt"])
def test_the_suggested_limit_places_the_hold(fleet: Path, limit: str) -> None:
    (fleet / "limit.txt").write_text("mail\n!localhost\n")
    refused = run(fleet, "hold", "-e", "keyops_key_owner=mail1", "--limit", limit, strategy="free")
    refused.assert_refused("excludes localhost")
    assert refused.text.count("fatal:") == 1
    followed = run(fleet, "hold", "-e", "keyops_key_owner=mail1", *refused.suggestion, strategy="free")
    followed.assert_done("1 key(s) are held, 1 of them by this run")


def test_the_suggested_limit_provisions_through_an_import(fleet: Path) -> None:
    imported = {"import_playbook": "keyops.lifecycle.provision", "vars": {"keyops_hosts": ["mail1"]}}
    (fleet / "site.json").write_text(json.dumps([imported]))
    warned = run(fleet, "site.json", "--limit", "mail2")
    warned.assert_warned("excludes every host of keyops_hosts (mail1)")
    assert not (fleet / "login.key").exists()
    run(fleet, "site.json", *warned.suggestion).assert_done("login.key")
    assert (fleet / "login.key").exists()


def test_the_suggested_limit_requests_the_key(fleet: Path) -> None:
    variables = {"keyops_host": "mail1", "keyops_request_key_ids": [(fleet / "key-id").read_text()]}
    refused = run(fleet, "request", "-e", json.dumps(variables), "--limit", "!mail1")
    refused.assert_refused("excludes mail1 (keyops_host)")
    run(fleet, "request", "-e", json.dumps(variables), *refused.suggestion).assert_done("changed: [mail1]")


ODD_NAMES = ["Clone of mail1", "mail1:mail2", "mail1,mail2", "!mail1", "&mail1", "@mail1", "~mail1", "mail*", "mail"]


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", ODD_NAMES)
def test_keyops_host_is_a_name_and_no_pattern(tmp_path: Path, name: str) -> None:
    inventory = {"mail": {"hosts": dict.fromkeys(["mail1", "mail2", name])}}
    (tmp_path / "hosts.json").write_text(json.dumps(inventory))
    playbooks = [f"keyops.lifecycle.{playbook}" for playbook, row in TABLE.items() if row is ONE_HOST]
    outcome = run(tmp_path, *playbooks, "--list-hosts", "-e", json.dumps({"keyops_host": name}))
    listings = outcome.text.split("playbook: ")[1:]
    assert len(listings) == len(playbooks), outcome.text
    for listing in listings:
        assert f"hosts (1):\n      {name}\n" in listing, listing


@pytest.mark.full
@pytest.mark.parametrize("name", ["Clone of mail1", "!mail1,mail2"])
def test_a_host_with_an_odd_name_requests_its_key_and_retires(fleet: Path, name: str) -> None:
    inventory = json.loads((fleet / "hosts.json").read_text())
    hosts = inventory["all"]["children"]["mail"]["hosts"]
    hosts[name] = {"keyops_state_dir": str(fleet / "clone-state")}
    (fleet / "hosts.json").write_text(json.dumps(inventory))
    selection = ["-e", json.dumps({"keyops_host": name})]

    keys = {"keyops_key_owner": "mail1", "keyops_request_key_ids": [(fleet / "key-id").read_text()]}
    requested = run(fleet, "request", *selection, "-e", json.dumps(keys))
    requested.assert_done(f"changed: [{name}]")
    assert f"keyops.lifecycle.recover {shlex.join(selection)}" in requested.text

    retired = run(fleet, "retire_host", *selection)
    retired.assert_done(f"changed: [{name}]")
    assert "changed: [mail" not in requested.text + retired.text


def test_a_host_that_has_left_the_inventory_is_retired_on_the_controller(fleet: Path) -> None:
    inventory = json.loads((fleet / "hosts.json").read_text())
    del inventory["all"]["children"]["mail"]["hosts"]["mail1"]
    (fleet / "hosts.json").write_text(json.dumps(inventory))
    arguments = ["-e", "keyops_host=mail1 keyops_host_is_gone=true"]
    refused = run(fleet, "retire_host", *arguments, "--limit", "mail2")
    refused.assert_refused("excludes localhost")
    run(fleet, "retire_host", *arguments, *refused.suggestion).assert_done("changed: [localhost]")


def test_compromise_succeeds_only_when_all_hosts_were_searched(fleet: Path) -> None:
    arguments = ["-e", f"keyops_compromised_keys={(fleet / 'key-id').read_text()}"]
    (fleet / "scene/mail1/mail.key").unlink()
    partial = run(fleet, "compromise", *arguments, "--limit", "localhost,mail1")
    assert partial.status == 2 and "outside --limit or keyops_hosts were not searched: mail2." in partial.text

    # The search is complete, but the vault expects the deleted key until an item says that it is gone.
    complete = run(fleet, "compromise", *arguments)
    assert complete.status == 2 and "were not searched" not in complete.text, complete.text
    assert "If the key is gone, give it an item with state: absent" in complete.text
    inventory = json.loads((fleet / "hosts.json").read_text())
    absent = {"key": str(fleet / "scene/mail1/mail.key"), "state": "absent"}
    inventory["all"]["children"]["mail"]["hosts"]["mail1"]["keyops_keys"] = [absent]
    (fleet / "hosts.json").write_text(json.dumps(inventory))
    run(fleet, "apply").assert_done("PLAY RECAP")
    run(fleet, "compromise", *arguments).assert_done("This report is in")


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize(
    ("playbook", "limit", "evidence"),
    [
        ("provision", "mail1", "login.key"),
        ("check_vault", "mail2", "The vault can be read"),
        ("status", "mail2,127.0.0.1", "1 recoverable"),
    ],
)
def test_a_limit_that_leaves_work_is_accepted(fleet: Path, playbook: str, limit: str, evidence: str) -> None:
    run(fleet, playbook, "--limit", limit).assert_done(evidence)


def test_without_an_inventory_only_localhost_is_accepted(fleet: Path) -> None:
    variables = json.loads((fleet / "hosts.json").read_text())["all"]["vars"]
    (fleet / "hosts.json").unlink()
    (fleet / "limit.txt").write_text("localhost\n")
    arguments = ["-e", json.dumps({"keyops_vault": variables["keyops_vault"]})]
    run(fleet, "verify_log", *arguments, "--limit", "all").assert_refused(WITHOUT_LIMIT)
    run(fleet, "verify_log", *arguments).assert_done("The log verifies")
    run(fleet, "verify_log", *arguments, "--limit", "@limit.txt").assert_done("The log verifies")


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize(
    ("playbook", "variable", "cause"),
    [
        ("rotate", "keyops_hosts=mail1,mial2", "No host of the inventory matches mial2 (did you mean mail2?)"),
        ("recover", "keyops_reason=test", "keyops_host is missing"),
        ("retire_host", "keyops_host=mail1, mail2", "keyops_host ends with a comma"),
        ("retire_host", "keyops_host=mail0", "keep its name and add -e keyops_host_is_gone=true"),
        ("retire_host", "keyops_host=mial1", "The inventory has no host mial1 (did you mean mail1?)"),
    ],
)
def test_a_limit_does_not_hide_a_mistake(tmp_path: Path, playbook: str, variable: str, cause: str) -> None:
    (tmp_path / "hosts.ini").write_text(UNREACHABLE)
    run(tmp_path, playbook, "-e", variable, "--limit", "mail1").assert_refused(cause)


def test_variables_of_the_inventory_select_no_hosts(fleet: Path) -> None:
    inventory = json.loads((fleet / "hosts.json").read_text())
    inventory["all"]["vars"].update(keyops_host="mail1", keyops_hosts="mail2")
    (fleet / "hosts.json").write_text(json.dumps(inventory))
    arguments = ["--limit", "mail1", "-e", json.dumps({"keyops_request_key_ids": [(fleet / "key-id").read_text()]})]
    run(fleet, "request", *arguments).assert_refused("cannot select a host if it is set in the inventory")
    run(fleet, "request", *arguments, "-e", "keyops_host=mail1").assert_done("changed: [mail1]")
    run(fleet, "provision", "--limit", "mail1").assert_done("login.key")
