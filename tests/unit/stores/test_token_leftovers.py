# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A label alone never destroys a key; on SoftHSM, verified with pkcs11-tool."""

from __future__ import annotations

import itertools
import shutil
from functools import partial

import pytest
from faults import durable_steps
from hsm import in_process, token_host, tokens
from hsm.token_host import TokenHost

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import HalvesDiffer
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.open_tokens import (
    OpenTokens,
    RequestedKey,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import destruction
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import host_retirement, private_key


@pytest.fixture
def host(tmp_path):
    return token_host.softhsm(tmp_path)


def generate_with_tool(host: TokenHost, label: str, key_type: str = "EC:prime256v1") -> None:
    result = host.tool("--keypairgen", "--key-type", key_type, "--label", label, "--id", "01")
    assert result.returncode == 0, result.stderr


def build_removal(host: TokenHost, key: str) -> dict:
    return {"key": key, "pin": host.pin, "state": "absent", "destroy_unarchived": True}


def run_in_process(host: TokenHost, item: dict) -> None:
    with in_process.fresh_library(tokens.SOFTHSM, host.store.environment):
        private_key.run(HostTask(host.params(item), False, None, None))


def kill_after_write(host: TokenHost, item: dict, number: int) -> bool:
    """Run private_key until it has written to the token this often; return whether it got that far."""
    work = partial(run_in_process, host, item)
    return durable_steps.run_until_step(work, number, writes=(), libraries=[tokens.SOFTHSM]).was_killed


def list_notes(host: TokenHost) -> list[str]:
    return [path.name for name in ("leftovers", "replaced") for path in host.state.glob(f"{name}/*")]


@pytest.mark.parametrize("label", ["keyops-unfinished", "keyops-removed", "keyops-unfinished-0123456789ab"])
def test_a_key_without_a_note_stays_until_it_is_named(host, label):
    generate_with_tool(host, label, "rsa:2048" if label == "keyops-removed" else "EC:prime256v1")

    (warning,) = host.run(host.key("mail"))["warnings"]
    assert host.seen()[label] == {"Private": "01", "Public": "01"}

    assert host.run(build_removal(host, warning.partition(": ")[0]))["changed"]
    assert set(host.seen()) == {"mail"}
    assert list_notes(host) == []


@pytest.mark.parametrize("has_state", [True, False])
def test_only_a_note_lets_the_next_run_finish_a_removal(host, has_state):
    generate_with_tool(host, "old")
    assert kill_after_write(host, build_removal(host, host.uri("old")), 1)
    (label,) = set(host.seen()) - {"old"}
    if not has_state:
        shutil.rmtree(host.state)

    host.run(host.key("mail"), check=True)
    assert label in host.seen()
    host.run(host.key("mail"))
    assert (label not in host.seen()) == has_state
    assert list_notes(host) == []


def test_a_key_without_a_public_key_is_left_to_the_tokens_tool(host):
    generate_with_tool(host, "keyops-removed")
    assert host.tool("--delete-object", "--type", "pubkey", "--id", "01").returncode == 0

    (warning,) = host.run(host.key("mail"))["warnings"]
    assert "the token's own tool" in warning
    assert host.seen()["keyops-removed"] == {"Private": "01"}


@pytest.mark.parametrize("directory", ["presealed", "rehearsals", "untested"])
def test_retirement_removes_a_directory_for_unfinished_work_only_if_it_is_empty(tmp_path, directory, reported):
    state = tmp_path / "state"
    entry = state / directory / ("0" * 64)
    entry.parent.mkdir(parents=True)
    entry.touch()
    task = HostTask({"state_dir": str(state)}, False, None, None)

    host_retirement.run(task)
    assert reported.pop().cause.endswith(f"still contains {directory}")

    entry.unlink()
    host_retirement.run(task)
    assert not reported
    assert not state.exists()


def test_retirement_removes_the_notes(host):
    assert kill_after_write(host, host.key("mail"), 1)
    assert list_notes(host)

    host_retirement.run(HostTask({"state_dir": str(host.state)}, False, None, None))
    assert not host.state.exists()


@pytest.mark.full
def test_the_next_run_leaves_one_key_and_no_note_after_a_killed_replacement(host):
    item = host.key("mail")
    host.run(item)
    for number in itertools.count(1):
        if not kill_after_write(host, {**item, "regenerate": "always", "destroy_unarchived": True}, number):
            break
        (row,) = host.run(item)["results"]
        assert host.seen() == {"mail": dict.fromkeys(("Private", "Public"), row["key_id"][:40])}
        assert list((host.state / "leftovers").iterdir()) == []
    assert number > 4


def test_another_programs_key_does_not_complete_a_killed_replacement(host):
    item = host.key("mail")
    host.run(item)
    assert kill_after_write(host, {**item, "regenerate": "always", "destroy_unarchived": True}, 1)
    generate_with_tool(host, "mail")

    assert host.run(item)["error_class"] == "TokenAmbiguous"
    assert host.tool("--list-objects", "--type", "privkey").stdout.count("Private Key Object") == 2


def test_a_key_stays_if_its_supposed_copy_is_another_key(host):
    generate_with_tool(host, "copy")
    assert host.tool("--delete-object", "--type", "pubkey", "--label", "copy").returncode == 0
    generate_with_tool(host, "mail")

    requested = RequestedKey("mail", uri.parse_key(host.uri("mail")), host.pin)
    library = in_process.fresh_library(tokens.SOFTHSM, host.store.environment)
    with library, OpenTokens([requested], str(host.state)) as opened:
        (token,) = opened.all
        token.read_objects(in_full=True)
        (original,) = token.list_private_keys("mail")
        (copy,) = token.list_private_keys("copy")
        assert copy.key_id == original.key_id
        with pytest.raises(HalvesDiffer):
            destruction.destroy_duplicate(token.get_pair(original), copy)
    assert "Private" in host.seen()["mail"]
