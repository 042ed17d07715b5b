# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The contract of every vault backend, on real servers: OpenBao alone, and a standby of OpenBao and of Vault."""

from __future__ import annotations

import secrets
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import soak
from vaults.forward_proxy import run_forward_proxy
from vaults.openbao_cluster import Cluster, wait
from vaults.vault_contract import VaultContract

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden, VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import (
    server_listing,
    server_transports,
)

#: What somebody may do who may do everything but change or remove: the server then answers a second create with 403.
_CREATE_ONLY = """
path "{mount}/config" {{ capabilities = ["read"] }}
path "{mount}/data/*" {{ capabilities = ["create", "read"] }}
path "{mount}/metadata/*" {{ capabilities = ["read", "list"] }}
path "{mount}/destroy/*" {{ capabilities = ["update"] }}
"""


@pytest.fixture(name="alone", scope="module")
def _alone(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("alone"), 1) as cluster:
        yield cluster


@pytest.fixture(name="three", scope="module")
def _three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("three"), 3) as cluster:
        yield cluster


@pytest.fixture(name="hashicorp", scope="module")
def _hashicorp(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("hashicorp"), 2, product="hashicorp") as cluster:
        yield cluster


@pytest.fixture(
    name="vault",
    params=[
        "alone, root",
        pytest.param("hashicorp, standby, create-only", marks=pytest.mark.full),
        "three, standby, create-only",
    ],
)
def _vault(request: pytest.FixtureRequest) -> Iterator[Vault]:
    cluster = request.getfixturevalue(request.param.split(",")[0])
    mount = f"keyops-{secrets.token_hex(4)}"
    cluster.mount(mount)
    node, token = cluster.leader(), cluster.root_token
    if "standby" in request.param:
        node = [other for other in cluster.nodes if other != node][0]  # noqa: RUF015
        token = cluster.token(mount, _CREATE_ONLY.format(mount=mount))
    with _opened(cluster, node.url, mount, token) as vault:
        yield vault


def _opened(cluster: Cluster, url: str, mount: str, token: str, ca_cert: Path | None = None) -> Vault:
    options = {"backend": "openbao", "url": url, "mount": mount, "token": token}
    options |= {"ca_cert": str(ca_cert or cluster.ca_cert), "validate_certs": True, "auth_method": "token"}
    return open_vault({**options, "connections": 4, "timeout": 60})


def test_lists_folders_in_folders_page_by_page(vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    paths = sorted(
        [f"shares/{agent}/{number}" for agent in ("a", "ab", "b", "c") for number in range(5)]
        + ["shares/a", "shares/b0", "shares/c/1/2/3", "shares/z/1"]
    )
    vault.create(dict.fromkeys(paths, b""))
    monkeypatch.setattr(server_listing, "_PREFETCH_COUNT", 2)
    for limit in (1, 4, 1000):
        listed: list[str] = []
        while page := vault.list("shares/", after=listed[-1] if listed else "", limit=limit):
            listed += page
        assert listed == paths
    assert vault.list("shares/") == paths
    assert vault.list("shares/c/1/") == ["shares/c/1/2/3"]
    assert list(vault.list_level("shares/")) == ["a", "ab", "b", "b0", "c", "z"]


def test_a_policy_that_forbids_listing_hides_no_ban(alone: Cluster) -> None:
    mount = f"keyops-{secrets.token_hex(4)}"
    alone.mount(mount)
    token = alone.token(mount, _CREATE_ONLY.format(mount=mount).replace(', "list"', ""))
    bans = [f"freezes/ban/{number}" for number in range(40)]
    with _opened(alone, alone.leader().url, mount, token) as vault:
        vault.create({bans[7]: b"stolen"})
        with pytest.raises(VaultForbidden):
            list(vault.list_level("freezes/ban/"))
        assert vault.exists(bans) == {bans[7]}


class TestServers(VaultContract):
    """The contract, on each. That a listing has many pages is shown above."""

    many = soak.times(150, 1101)


@pytest.fixture(name="after_failure", scope="module", params=["openbao", "hashicorp"])
def _after_failure(request, tmp_path_factory):
    """A cluster of three nodes, and its former leader, which was killed."""
    with Cluster(tmp_path_factory.mktemp("failure"), 3, product=request.param) as cluster:

        def count_voters():
            answer = cluster.root("GET", "sys/storage/raft/configuration")
            return sum(server["voter"] for server in answer["data"]["config"]["servers"]) if answer else 0

        wait(lambda: count_voters() == 3, "the standbys do not get a vote")
        failed = cluster.active()
        cluster.kill(failed)
        yield cluster, failed


@pytest.mark.full
class TestWithFailedNode(VaultContract):
    """The contract, through a name whose first address is that of the failed node."""

    many = 150

    @pytest.fixture(name="vault")
    def _vault(self, after_failure, monkeypatch):
        cluster, failed = after_failure
        nodes = sorted(cluster.nodes, key=lambda node: node != failed)
        addresses = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", node.port)) for node in nodes]
        resolve = socket.getaddrinfo
        monkeypatch.setattr(
            socket, "getaddrinfo", lambda host, *more: addresses if host == "localhost" else resolve(host, *more)
        )
        with _open_new(cluster, f"https://localhost:{failed.port}") as vault:
            yield vault


@pytest.mark.full
@pytest.mark.needs("tinyproxy-bin")
class TestThroughProxy(VaultContract):
    """The contract, through a proxy that demands a login."""

    many = 150

    @pytest.fixture(name="vault")
    def _vault(self, after_failure, monkeypatch, tmp_path):
        cluster, failed = after_failure
        standby = next(node for node in cluster.nodes if node not in (failed, cluster.active()))
        monkeypatch.setattr(server_transports, "is_loopback", lambda _host: False)
        with run_forward_proxy(tmp_path) as proxy:
            monkeypatch.setenv("https_proxy", proxy.url)
            monkeypatch.setenv("no_proxy", "")
            with _open_new(cluster, standby.url) as vault:
                vault.exists(["events/1"])
                assert proxy.count_tunnels()
                yield vault


@pytest.mark.full
@pytest.mark.needs("tinyproxy-bin")
def test_a_wrong_login_at_the_proxy_is_named(alone, monkeypatch, tmp_path):
    monkeypatch.setattr(server_transports, "is_loopback", lambda _host: False)
    with run_forward_proxy(tmp_path) as proxy:
        monkeypatch.setenv("https_proxy", proxy.url.replace("test-only", "mistyped"))
        monkeypatch.setenv("no_proxy", "")
        with _open_new(alone, alone.leader().url) as vault, pytest.raises(VaultUnavailable, match="correct its login"):
            vault.exists(["events/1"])


def _open_new(cluster: Cluster, url: str) -> Vault:
    """Open a new, empty vault of a cluster at this URL."""
    mount = f"keyops-{secrets.token_hex(4)}"
    cluster.mount(mount)
    return _opened(cluster, url, mount, cluster.token(mount, _CREATE_ONLY.format(mount=mount)))


def test_what_others_have_put_there_stops_nobody(alone: Cluster) -> None:
    """Whoever may create in a folder may create any name and any content in it; so may each agent in the log's."""
    mount = f"keyops-{secrets.token_hex(4)}"
    alone.mount(mount)
    token = alone.token(mount, _CREATE_ONLY.format(mount=mount))
    leader = alone.leader()
    assert leader
    for name in ("events/Planted", "events/a%20b/c", "events/deep/er/and/deeper/still", "records/EVIL/1"):
        assert alone.call(leader, "POST", f"{mount}/data/{name}", {"options": {"cas": 0}, "data": {"x": 1}}, token)
    with _opened(alone, leader.url, mount, token) as vault:
        first = _append(vault)
        # The next number, with nothing in it that is an event.
        squat = f"{mount}/data/events/{first.number + 1:012d}"
        assert alone.call(leader, "POST", squat, {"options": {"cas": 0}, "data": {"x": 1}}, token)
        second = _append(vault)
        assert second.number == first.number + 2
        assert vault.list("records/") == list(vault.list_level("records/")) == []
        report = event_log.verify(vault, [first, second])
        assert [event.number for event in report.events] == [first.number, second.number]
        assert sorted(problem.kind for problem in report.problems) == ["stranger"] * 3 + ["unparsable"]


def _append(vault: Vault) -> Head:
    return event_log.append(vault, action="test", outcome="success", actor="a", host="h")


@pytest.mark.full
def test_a_vault_in_a_namespace(alone: Cluster) -> None:
    """Login, engine and objects are the namespace's own; the same mount outside it is another vault."""
    alone.root("POST", "sys/namespaces/team", {})
    alone.root("POST", "team/sys/mounts/keyops", {"type": "kv", "options": {"version": "2"}})
    alone.root("PUT", "team/sys/policies/acl/writer", {"policy": _CREATE_ONLY.format(mount="keyops")})
    alone.root("POST", "team/sys/auth/approle", {"type": "approle"})
    alone.root("POST", "team/auth/approle/role/writer", {"token_policies": ["writer"], "token_no_default_policy": True})
    role_id = alone.root("GET", "team/auth/approle/role/writer/role-id")["data"]["role_id"]
    secret_id = alone.root("POST", "team/auth/approle/role/writer/secret-id", {})["data"]["secret_id"]
    leader = alone.leader()
    assert leader
    options = {"backend": "openbao", "url": leader.url, "mount": "keyops", "ca_cert": str(alone.ca_cert)}
    options |= {"validate_certs": True, "connections": 4, "timeout": 30}
    login = {"auth_method": "approle", "role_id": role_id, "secret_id": secret_id}
    with open_vault({**options, **login, "namespace": "team"}) as vault:
        assert vault.create({"events/1": b"ours"}) == {"events/1"}
        assert vault.create({"events/1": b"again"}) == frozenset()
        assert vault.read(["events/1"]) == {"events/1": b"ours"}
        assert vault.list("events/") == ["events/1"]
    with open_vault({**options, **login}) as vault, pytest.raises(VaultForbidden, match=r"vault\.namespace"):
        vault.exists(["events/1"])
