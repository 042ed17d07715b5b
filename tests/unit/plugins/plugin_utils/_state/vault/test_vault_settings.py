# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""vault_settings: what it reaches, what it compares, what it shows. Real servers: tests/integration/openbao."""

from __future__ import annotations

import types

import pytest
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.action.vault_settings import ActionModule
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    DeclarativeOnly,
    OptionError,
    VaultError,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_connection import (
    ServerResponse,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_product import Product
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.setting_comparison import (
    is_same_value,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import vault_settings

ENABLED = ("sys/mounts", "sys/auth", "sys/audit")


class FakeServer:
    """Settings in a dictionary, with the server's own habits: lists for what is enabled, 404 for what is not there."""

    options = types.SimpleNamespace(mount="keyops")

    def __init__(self, **refusals):
        self.kept, self.refusals, self.written = {}, refusals, []

    def get_product(self):
        return Product()

    def submit(self, method, path, data):
        return self.request(method, path, data)

    def request(self, method, path, data=None):
        if method in self.refusals:
            return ServerResponse(*self.refusals[method])
        if method == "get" and path in ENABLED:
            names = {name: data for name, data in self.kept.items() if name.startswith(path + "/")}
            return ServerResponse(200, {"data": {name[len(path) + 1 :] + "/": data for name, data in names.items()}})
        if method == "get":
            return (
                ServerResponse(200, {"data": self.kept[path]})
                if path in self.kept
                else ServerResponse(404, {"errors": []})
            )
        self.written.append((method, path))
        if method == "delete":
            del self.kept[path]
        else:
            self.kept[path] = {**self.kept.get(path, {}), **data}
        return ServerResponse(204, {})


def setting(path, data=None, **more):
    usual = {"secret": [], "state": "present", "any_will_do": False, "at_least": False}
    return {"path": path, "data": data, **usual, **more}


def run(server, *settings, check_mode=False, secret_id_of=None, readme=False):
    def call(*_arguments, **_keywords):
        raise AssertionError("nothing runs on a host")

    params = {"settings": list(settings), "secret_id_of": secret_id_of, "readme": readme}
    return vault_settings.run(
        ControllerTask(params=params, vault=server, check_mode=check_mode, host="localhost", actor="ops", send=call)
    )


POLICY = setting("sys/policies/acl/keyops-x", {"policy": 'path "a" {}\n'})
MOUNT = setting("sys/mounts/keyops", {"type": "kv", "options": {"version": "2"}})


def test_writes_what_differs_and_nothing_twice():
    server = FakeServer()
    first = run(server, POLICY, MOUNT)
    assert first["changed"] and [row["existed"] for row in first["results"]] == [False, False]
    assert first["diff"][0]["before"] == "" and first["diff"][0]["after"] == POLICY["data"]["policy"]
    again = run(server, POLICY, MOUNT)
    assert not again["changed"] and again["diff"] == [] and len(server.written) == 2


def test_check_mode_says_so_and_writes_nothing():
    server = FakeServer()
    assert run(server, POLICY, MOUNT, check_mode=True)["changed"]
    assert server.written == [] and server.kept == {}


def test_fields_that_are_not_given_stay_and_do_not_count():
    server = FakeServer()
    path = "auth/approle/role/x"
    server.kept[path] = {"token_ttl": 3600, "token_num_uses": 7}
    assert not run(server, setting(path, {"token_ttl": "1h"}))["changed"]
    result = run(server, setting(path, {"token_ttl": "2h"}))
    assert result["results"][0]["fields"] == ["token_ttl"]
    assert result["diff"][0]["before"] == {"token_ttl": 3600} and server.kept[path]["token_num_uses"] == 7


def test_the_diff_has_no_change_that_is_none():
    server, path = FakeServer(), "auth/approle/role/x"
    server.kept[path] = {
        "token_ttl": 3600,
        "token_policies": ["a", "b"],
        "secret_id_ttl": 7776000,
        "bind_secret_id": True,
    }
    wanted = {"token_ttl": "1h", "token_policies": ["b", "a"], "secret_id_ttl": "30d", "bind_secret_id": "yes"}
    (diff,) = run(server, setting(path, wanted), check_mode=True)["diff"]
    assert diff["before"] == server.kept[path] and diff["after"] == {**diff["before"], "secret_id_ttl": "30d"}


@pytest.mark.parametrize(
    "path",
    [
        *("keyops/data/records/x", "keyops/metadata/records/x", "other/config", "sys/seal", "sys/policies/acl/"),
        *("sys/raw/x", "auth/../sys/seal", "/sys/auth/x", "auth//x", "auth/x?y=z", "auth/x%2f", "auth/x\n", "auth"),
    ],
)
def test_paths_out_of_reach_are_refused_before_anything_is_read(path):
    server = FakeServer(get=(500, {}))
    with pytest.raises(OptionError):
        run(server, POLICY, setting(path, {"a": 1}))


@pytest.mark.parametrize(
    "path",
    [
        *("auth/token/lookup-self", "auth/token/lookup", "auth/token/renew-self", "auth/token/revoke-orphan"),
        *("auth/token/create", "auth/token/create/x", "auth/token/accessors/x", "auth/token/tidy", "auth/token/roles"),
        *("auth/approle/login", "auth/userpass/login/bob", "auth/a/b/login", "auth/approle/role/x/role-id"),
        *("auth/approle/role/x/secret-id", "auth/approle/role/x/secret-id/lookup", "auth/x/role/y/secret-id-num-uses"),
        *("auth/approle/role/x/secret-id-accessor/lookup", "auth/approle/role/x/custom-secret-id/lookup"),
        *("auth/x/renew", "auth/x/revoke-self", "auth/x/create-orphan", "auth/x/lookup-accessor", "auth/x/accessors"),
    ],
)
def test_what_deals_with_credentials_is_no_setting(path):
    server = FakeServer(get=(200, {"data": {"id": "s.administrator"}}))
    for data, state in (({"id": "x"}, "present"), (None, "absent")):
        with pytest.raises(OptionError, match="command line"):
            run(server, POLICY, setting(path, data, state=state))
    assert server.written == []


@pytest.mark.parametrize("path", ["auth/token/roles/x", "auth/jwt/config", "auth/approle/role/x", "sys/auth/login"])
def test_settings_with_such_names_nearby_are_made(path):
    server = FakeServer()
    assert run(server, setting(path, {"a": "b"}))["changed"] and server.kept[path] == {"a": "b"}


@pytest.mark.parametrize(
    "mount", ["sys", "sys/rotate", "/sys/rotate", "sys/", "auth/token", "identity", "cubbyhole/x", "identity/oidc"]
)
def test_a_mount_of_the_servers_own_is_refused(mount):
    server = FakeServer()
    server.options = types.SimpleNamespace(mount=mount)
    with pytest.raises(OptionError, match=r"vault\.mount"):
        run(server, setting(f"{mount}/config", {"interval": "1h"}))
    with pytest.raises(OptionError, match=r"vault\.mount"):
        run(server, POLICY)
    assert server.written == []


@pytest.mark.parametrize("mount", ["system", "authority/keyops"])
def test_a_mount_that_only_looks_like_it_is_none(mount):
    server = FakeServer()
    server.options = types.SimpleNamespace(mount=mount)
    assert run(server, setting(f"{mount}/config", {"max_versions": 1}))["changed"]


@pytest.mark.parametrize(
    "path", ["sys/mounts/keyops", "sys/auth/approle", "sys/audit/file", "keyops/config", "auth/jwt/config"]
)
def test_only_policies_and_roles_are_removed(path):
    with pytest.raises(OptionError):
        run(FakeServer(), setting(path, state="absent"))


def test_removes_policies_and_roles_once():
    server = FakeServer()
    gone = [setting(path, state="absent") for path in ("sys/policies/acl/x", "auth/a/role/x")]
    server.kept = {item["path"]: {"policy": "p"} for item in gone}
    assert run(server, *gone)["changed"] and server.kept == {}
    assert not run(server, *gone)["changed"]


def test_what_is_enabled_with_other_fields_is_an_error():
    server = FakeServer()
    server.kept[MOUNT["path"]] = {"type": "kv", "options": {"version": "1"}}
    with pytest.raises(VaultError):
        run(server, MOUNT)
    assert server.written == []


def test_any_audit_device_will_do():
    server = FakeServer()
    wanted = setting("sys/audit/keyops", {"type": "file"}, any_will_do=True)
    assert run(server, wanted, check_mode=True)["changed"]
    server.kept["sys/audit/syslog"] = {"type": "syslog"}
    assert not run(server, wanted)["changed"]
    with pytest.raises(OptionError):
        run(server, {**POLICY, "any_will_do": True})


def test_a_limit_is_raised_and_never_lowered():
    server = FakeServer()
    tune = setting("sys/mounts/auth/approle/tune", {"max_lease_ttl": "90d"}, at_least=True)
    server.kept[tune["path"]] = {"max_lease_ttl": 2764800}
    assert run(server, tune)["changed"] and server.kept[tune["path"]] == {"max_lease_ttl": "90d"}
    for current in (7776000, 99999999):
        server.kept[tune["path"]] = {"max_lease_ttl": current}
        assert not run(server, tune)["changed"]
    with pytest.raises(OptionError):
        run(server, setting("auth/approle/role/x", {"token_ttl": "1h"}, at_least=True))


class IssuingServer(FakeServer):
    """It issues secret IDs that are good for so many seconds."""

    def __init__(self, seconds):
        super().__init__()
        self.seconds = seconds

    def request(self, method, path, data=None):
        if method == "post" and path.endswith("/secret-id"):
            self.written.append((method, path))
            made = {"secret_id": "hidden", "secret_id_accessor": "a", "secret_id_ttl": self.seconds}
            return ServerResponse(200, {"data": made})
        return super().request(method, path, data)


@pytest.mark.parametrize(("wanted", "granted"), [(90, 90), (0, 0), (90, 32), (0, 32)])
def test_what_a_secret_id_really_has(wanted, granted):
    server, path = IssuingServer(granted), "auth/approle/role/x"
    server.kept[path] = {"secret_id_ttl": wanted}
    assert run(server, secret_id_of=path, check_mode=True)["secret_id_seconds"] is None and not server.written
    if wanted == granted:
        result = run(server, secret_id_of=path)
        assert result["secret_id_seconds"] == granted and "hidden" not in str(result) and not result["changed"]
    else:
        with pytest.raises(VaultError, match="max_lease_ttl"):
            run(server, secret_id_of=path)
    assert server.kept.pop(f"{path}/secret-id-accessor/destroy") == {"secret_id_accessor": "a"}
    for wrong in ("auth/token/create", "auth/approle/role/x/secret-id", "sys/mounts/role/x"):
        with pytest.raises(OptionError):
            run(server, secret_id_of=wrong)


class EngineServer(FakeServer):
    """Its engine keeps secrets in versions, and wants to hear which one is replaced."""

    def request(self, method, path, data=None):
        current = self.kept.get(path)
        if method == "post" and path == README:
            if data["options"] != {"cas": current["metadata"]["version"] if current else 0}:
                return ServerResponse(400, {"errors": ["check-and-set parameter did not match the current version"]})
            version = data["options"]["cas"] + 1
            self.kept[path] = {"data": data["data"], "metadata": {"version": version}}
            return ServerResponse(200, {"data": {"version": version}})
        return super().request(method, path, data)


README = "keyops/data/README"


def test_the_vault_gets_the_pages_that_tell_how_to_open_its_keys():
    server = EngineServer()
    checked = run(server, readme=True, check_mode=True)
    assert checked["changed"] and server.kept == {}
    made = run(server, readme=True)
    assert (made["results"], made["diff"]) == (checked["results"], checked["diff"])
    assert made["results"][0]["path"] == README and "# Break glass" not in str(made)
    assert server.kept[README]["data"]["break-glass.md"].startswith("# Break glass")
    again = run(server, readme=True)
    assert not again["changed"] and again["diff"] == [] and again["results"][0]["existed"]
    for text, stays in (("keyops-record/1", False), ("keyops-record/99", True)):
        server.kept[README]["data"] = {"formats.md": text}
        assert run(server, readme=True)["changed"] is not stays
        assert (server.kept[README]["data"] == {"formats.md": text}) is stays


@pytest.mark.parametrize("method", ["get", "post"])
def test_an_administrator_who_may_not_write_the_pages_is_told_how(method, reported):
    result = run(FakeServer(**{method: (403, {})}), readme=True)
    assert not result["changed"] and f'path "{README}"' in reported[0].remedy.text
    with pytest.raises(VaultError):
        run(FakeServer(**{method: (500, {})}), readme=True)


def test_the_run_fails_until_the_administrator_may_write_the_pages():
    servers = [FakeServer(post=(403, {}))]
    configure = problem_ends.call(lambda: run(servers[-1], readme=True))
    problem_ends.check("vault-readme-not-written", configure, README, lambda _problem: servers.append(EngineServer()))


def test_secret_fields_are_written_and_never_shown():
    server = FakeServer()
    item = setting("auth/jwt/config", {"url": "u", "client_secret": "hidden"}, secret=["client_secret"])
    shown = run(server, item)
    assert server.kept["auth/jwt/config"]["client_secret"] == "hidden" and "hidden" not in str(shown)
    # The server returns it or not: neither writes it again, another one that it returns does.
    assert not run(server, item)["changed"]
    other = {**item, "data": {**item["data"], "client_secret": "changed"}}
    assert run(server, other)["changed"] and "changed" not in str(run(server, other)["diff"])
    del server.kept["auth/jwt/config"]["client_secret"]
    assert not run(server, item)["changed"]
    with pytest.raises(OptionError):
        run(server, {**item, "secret": ["mistyped"]})


def test_the_servers_refusals():
    with pytest.raises(VaultForbidden):
        run(FakeServer(get=(403, {})), POLICY)
    declarative = "cannot enable audit device via API; use declarative, config-based audit device management instead"
    with pytest.raises(DeclarativeOnly):
        run(FakeServer(post=(400, {"errors": [declarative]})), POLICY)
    with pytest.raises(VaultError) as caught:
        run(FakeServer(post=(400, {"errors": ["path is already in use at declarative/"]})), POLICY)
    assert caught.type is VaultError
    item = setting("auth/jwt/config", {"key": "hidden"}, secret=["key"])
    with pytest.raises(VaultError) as caught:
        run(FakeServer(post=(400, {"errors": ["cannot parse 'hidden'"]})), item)
    assert "hidden" not in str(caught.value)


@pytest.mark.parametrize(
    ("wanted", "current", "same"),
    [
        *(("1h", 3600, True), ("1h30m", 5400, True), ("90d", 7776000, True), ("0", 0, True), ("1h", 60, False)),
        *((None, "", True), (True, "true", True), ("no", False, True), (True, None, False), (0, None, True)),
        *((["b", "a"], ["a", "b"], True), ("a,b", ["b", "a"], True), ([], None, True), (["a"], None, False)),
        *((["127.0.0.1/32"], ["127.0.0.1"], True), (["10.0.0.0/8"], ["10.0.0.0/16"], False)),
        *(({"a": 1}, {"a": "1", "b": 2}, True), ({"a": 1}, None, False), ("text ", "text", True), ("0s", "0s", True)),
    ],
)
def test_values_as_users_write_them(wanted, current, same):
    assert is_same_value(wanted, current) is same


@pytest.mark.parametrize("secret", ["token", ["token"]])
def test_the_task_keeps_no_secret(secret):
    action = ActionModule.__new__(ActionModule)
    task = {"settings": [{"path": "auth/x/config", "data": {"token": "hidden", "a": "b"}, "secret": secret}, "hidden"]}
    masked = action._mask({**task, "vault": {"backend": "openbao", "token": "hidden"}})
    assert "hidden" not in str(masked) and masked["settings"][0]["path"] == "auth/x/config"
    assert task["settings"][0]["data"]["token"] == "hidden"
