# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action base: what it does to its own process while Ansible builds a module, and to options that name vaults."""

from __future__ import annotations

import gc
import json
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import ClassVar
from unittest.mock import Mock

import pytest
from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase

from ansible_collections.keyops.lifecycle.plugins.action import escrow_deposit
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import masking, option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyopsError,
    OptionError,
    VaultFull,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import compute_result_digest
from ansible_collections.keyops.lifecycle.plugins.modules import key_certificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction


@dataclass
class BuiltModule:
    b_module_data: bytes


@pytest.mark.parametrize("enabled", [True, False])
@pytest.mark.parametrize("fails", [True, False])
def test_garbage_collection_is_off_while_a_module_is_built_and_then_as_before(
    monkeypatch: pytest.MonkeyPatch, enabled: bool, fails: bool
) -> None:
    seen = []

    built = (BuiltModule(b"script"), "path")

    def build(*_arguments: object) -> tuple:
        seen.append(gc.isenabled())
        if fails:
            raise ValueError("not built")
        return built

    monkeypatch.setattr(ActionBase, "_configure_module", build)
    action = object.__new__(LifecycleAction)
    action._connection = None
    before = gc.isenabled()
    try:
        (gc.enable if enabled else gc.disable)()
        if fails:
            with pytest.raises(ValueError, match="not built"):
                action._configure_module("name", {}, {})
        else:
            assert action._configure_module("name", {}, {}) == built
        assert (seen, gc.isenabled()) == ([False], enabled)
    finally:
        (gc.enable if before else gc.disable)()


class Server:
    """What an opened vault is to the action: something to close."""

    def __init__(self, name: str) -> None:
        self.name, self.closed = name, False

    def list_messages(self) -> list:
        return []

    def close(self) -> None:
        self.closed = True


class Task:
    """As much of Ansible's task as the action uses."""

    no_log = ignore_errors = run_once = False
    failed_when = ()

    def __init__(self, **args: object) -> None:
        self.args, self.check_mode, self.async_val, self.delegate_to = args, False, 0, None
        self.action = "keyops.lifecycle.example"


class TwoVaults(LifecycleAction):
    """A module with three options that name vaults, of which one is left out."""

    argument_spec: ClassVar[dict] = {
        **dict.fromkeys(("old", "new", "vault"), option_specs.VAULT["vault"]),
        "key": {"type": "str", "no_log": False},
    }
    opened: ClassVar[list[Server]] = []
    errors: ClassVar[list[KeyopsError]] = []

    def __init__(self, **args: object) -> None:
        self._task, self._connection, self._templar = Task(**args), None, None
        self._loader, self._display = None, Mock()
        self.sent: dict = {}

    def _require_pipelining(self) -> None:
        return

    def _open_vault(self, name: str, options: dict | None) -> Server | None:
        if options is None:
            return None
        for error in self.errors:
            raise error
        self.opened.append(Server(f"{name} {options['token']}"))
        return self.opened[-1]

    def run_module(self, _name: str, options: dict, _task_vars: dict) -> dict:
        self.sent = options
        return {"results": [], "digest": compute_result_digest([], None)}

    def process(self, task: ControllerTask) -> dict:
        task.send(None)
        return {name: vault and vault.name for name, vault in task.vaults.items()} | {"params": task.params}


@pytest.fixture
def _no_ansible(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ActionBase, "run", lambda self, tmp, task_vars: {})
    monkeypatch.setattr(TwoVaults, "opened", [])


@pytest.mark.usefixtures("_no_ansible")
def test_every_option_that_names_a_vault_is_taken_out_masked_and_closed() -> None:
    action = TwoVaults(old={"token": "secret one"}, new={"token": "secret two"}, key="/k")
    result = action.run(task_vars={})
    assert (result["old"], result["new"], result["vault"]) == ("old secret one", "new secret two", None)
    assert result["params"] == action.sent == {"key": "/k"}
    assert all(vault.closed for vault in action.opened) and len(action.opened) == 2
    shown = json.dumps([result["invocation"], action._task.args])
    assert "secret" not in shown and shown.count(masking.MASK) == 4


@pytest.mark.usefixtures("_no_ansible")
def test_an_option_of_a_vault_is_validated_under_its_name() -> None:
    for wrong in ({"token": 7}, {"tokne": "hidden"}, {"connections": "x"}, "hidden"):
        result = TwoVaults(old={"token": "one"}, new=wrong).run(task_vars={})
        assert result["failed"] and result["error_class"] == "OptionError"
        assert "new" in result["msg"] and "hidden" not in json.dumps(result), result["msg"]


@pytest.mark.usefixtures("_no_ansible")
def test_a_secret_with_a_line_break_is_told_and_a_token_refused() -> None:
    """What `echo` puts behind a text: HTTP carries no such token, and its library would quote it."""
    answer = TwoVaults(old={"secret_id": "hidden\n", "token": "one"}, new={"role_id": "hidden "}).run(task_vars={})
    assert "failed" not in answer and [text.split(":")[0] for text in answer["warnings"]] == [
        "old.secret_id",
        "new.role_id",
    ]
    refused = TwoVaults(new={"token": "hidden\n"}).run(task_vars={})
    assert refused["failed"] and refused["error_class"] == "OptionError" and "new" in refused["msg"]
    assert "hidden" not in json.dumps([answer, refused])


@pytest.mark.usefixtures("_no_ansible")
def test_an_unsupported_option_is_told_as_such_beside_whatever_else_is_wrong(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(TwoVaults.argument_spec, "tokens", {"type": "list", "required": True, "no_log": False})
    message = TwoVaults(libraries=["a"]).run(task_vars={})["msg"]
    assert message.startswith("missing required arguments: tokens; unsupported option libraries. Supported "), message
    assert TwoVaults(key="/k").run(task_vars={})["msg"] == "missing required arguments: tokens"


@pytest.mark.usefixtures("_no_ansible")
@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("vault.path: there is no vault", "old.path: there is no vault"),
        ("vault: this needs a vault", "old: this needs a vault"),
        (
            "vault.url: https://vault.example.com:8200 fails; set vault.ca_cert",
            "old.url: https://vault.example.com:8200 fails; set old.ca_cert",
        ),
    ],
)
def test_an_error_names_the_vault_by_its_option(monkeypatch: pytest.MonkeyPatch, text: str, expected: str) -> None:
    monkeypatch.setattr(TwoVaults, "errors", [VaultUnavailable(text)])
    result = TwoVaults(old={"token": "one"}).run(task_vars={})
    assert (result["msg"], result["error_class"]) == (expected, "VaultUnavailable")


class VaultFillsUp(TwoVaults):
    """The host does its work in two calls; then the vault takes nothing any more."""

    def run_module(self, _name: str, options: dict, _task_vars: dict) -> dict:
        results = [{"key": "/k"}] if options["step"] == "first" else []
        return {"changed": True, "results": results, "digest": compute_result_digest(results, None)}

    def process(self, task: ControllerTask) -> dict:
        for step in ("first", "second"):
            task.send(step)
        raise VaultFull("no room")


@pytest.mark.usefixtures("_no_ansible")
def test_a_failed_task_says_what_the_host_has_changed() -> None:
    failed = VaultFillsUp().run(task_vars={})
    assert (failed["failed"], failed["error_class"]) == (True, "VaultFull")
    assert (failed["changed"], failed["results"]) == (True, [{"key": "/k"}])
    predicting = VaultFillsUp()
    predicting._task.check_mode = True
    assert not {"changed", "results"} & set(predicting.run(task_vars={}))


class Connection:
    """As much of a connection as the action looks at."""

    def __init__(self, transport: str, has_pipelining: bool, become: object = None) -> None:
        self.transport, self.has_pipelining, self.become = transport, has_pipelining, become


class Become:
    def __init__(self, pipelining: bool) -> None:
        self.pipelining = pipelining


@pytest.mark.parametrize(
    ("connection", "works"),
    [
        *((Connection("ssh", True), True), (Connection("ssh", True, Become(True)), True)),
        *((Connection("community.docker.docker", True), True), (Connection("containers.podman.podman", True), True)),
        *((Connection("ssh", True, Become(False)), False), (Connection("amazon.aws.aws_ssm", False), False)),
    ],
)
def test_any_connection_that_can_pipeline_works(connection: Connection, works: bool) -> None:
    action = object.__new__(TwoVaults)
    action._task, action._connection = Task(), connection
    if works:
        LifecycleAction._require_pipelining(action)
    else:
        with pytest.raises(OptionError):
            LifecycleAction._require_pipelining(action)


def test_mitogen_is_refused_by_name() -> None:
    base = type("Connection", (), {"__module__": "ansible_mitogen.connection", "become": None})
    action = object.__new__(TwoVaults)
    action._task, action._connection = Task(), type("Connection", (base,), {})()
    with pytest.raises(OptionError, match="Mitogen"):
        LifecycleAction._require_pipelining(action)


def test_the_digest_of_a_deposit_is_returned_and_recorded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KEYOPS_ID_FILE", str(tmp_path / "ids"))
    action = object.__new__(escrow_deposit.ActionModule)
    action._task = SimpleNamespace(action="escrow_deposit", check_mode=False)
    action._variables, action._user_options = {}, {}
    result = action._finish({"digest": "a" * 64})
    assert result["digest"] in Path(result["id_file"]).read_text()


@pytest.mark.usefixtures("_no_ansible")
def test_an_issuer_and_its_token_never_reach_the_host(monkeypatch):
    monkeypatch.setitem(TwoVaults.argument_spec, "keys", key_certificate.ARGUMENT_SPEC["keys"])
    issuer = {"pki": {"url": "https://127.0.0.1:8200", "role": "web", "token": "secret of the issuer"}}
    action = TwoVaults(keys=[{"key": "/k", "path": "/k.csr", "certificate": "/k.pem", "issuer": issuer}])

    result = action.run(task_vars={})

    assert "secret of the issuer" in json.dumps(result.get("params")), result
    assert action.sent["keys"][0]["key"] == "/k"
    assert "secret of the issuer" not in json.dumps(action.sent)


@pytest.mark.usefixtures("_no_ansible")
def test_a_lack_of_memory_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(TwoVaults, "errors", [MemoryError()])
    result = TwoVaults(old={"token": "secret"}, key="/k").run(task_vars={})
    assert result["failed"] and "the controller ran out of memory" in result["msg"]


@pytest.mark.usefixtures("_no_ansible")
def test_an_error_without_text_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(TwoVaults, "errors", [StopIteration()])
    with pytest.raises(AnsibleError, match="Internal error StopIteration"):
        TwoVaults(old={"token": "secret"}, key="/k").run(task_vars={})
