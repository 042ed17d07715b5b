# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The commands of docs/how-to/openbao.md, on three real servers."""

from __future__ import annotations

import contextlib
import json
import os
import re
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import prerequisites
from vaults.openbao_cluster import Cluster, Node, wait
from vaults.privileges import run_role

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

pytestmark = pytest.mark.full


DOCS = Path(__file__).resolve().parents[3] / "docs"
PAGE = (DOCS / "how-to/openbao.md").read_text()
STEPS = dict(re.findall(r"<!-- step: ([a-z ]+) -->\n```sh\n(.*?)```\n", PAGE, re.DOTALL))


class PageCluster(Cluster):
    """A cluster with the configuration of the page, that people initialised and unsealed by it.

    The file ``root-token`` has the root token until an administrator has revoked it, and then the administrator's.
    """

    def _configure(self, node: dict, nodes: list[dict]) -> None:
        folder = self.folder / node["name"]
        (folder / "raft").mkdir(mode=0o700, parents=True)
        (config,) = re.findall(r"<!-- configuration -->\n```hcl\n(.*?)```\n", PAGE, re.DOTALL)
        for number, peer in enumerate(nodes, start=1):
            config = config.replace(f"https://vault-{number}.example.com:8200", f"https://127.0.0.1:{peer['port']}")
        first = nodes[0]["port"]
        own = {
            "0.0.0.0:8200": f"127.0.0.1:{node['port']}",
            "0.0.0.0:8201": f"127.0.0.1:{node['cluster_port']}",
            'node_id = "vault-1"': f'node_id = "{node["name"]}"',
            f'\napi_addr     = "https://127.0.0.1:{first}"': f'\napi_addr = "https://127.0.0.1:{node["port"]}"',
            "vault-1.example.com:8201": f"127.0.0.1:{node['cluster_port']}",
            "/var/lib/openbao": str(folder / "raft"),
            "/etc/openbao": str(self.folder),
            # One path in every cluster: the audit device stands in the snapshot too.
            "/var/log/openbao": str(self.folder.parent),
        }
        for text, instead in own.items():
            assert text in config, text
            config = config.replace(text, instead)
        (folder / "config.json").write_text(config)

    def _initialise(self, node: Node) -> None:
        output = self.step("init", node)
        (self.folder / "keys").write_text("\n".join(re.findall(r"Unseal Key \d: (\S+)", output)))
        (self.folder / "root-token").write_text(re.findall(r"Initial Root Token: (\S+)", output)[0])

    def unseal(self, node: Node) -> None:
        """Three of the five, one after the other; again when it stays sealed, because it has not found the others.

        The first node is unsealed as on the page, and later by requests, which cost less.
        """
        keys = (self.folder / "keys").read_text().split()[1:4]
        if node == self.nodes[0] and self.leader() is None:
            for key in keys:
                self.step("unseal", node, typed=key)

        def done() -> bool:
            if (self.health(node) or {}).get("sealed") is False:
                return True
            for key in keys:
                self.call(node, "PUT", "sys/unseal", {"key": key})
            with contextlib.suppress(TimeoutError):
                wait(lambda: (self.health(node) or {}).get("sealed") is False, "", patience=5)
            return False

        wait(done, f"{node.name} stays sealed")

    def administer(self) -> None:
        """The root token makes an administrator, who logs in; then it is revoked."""
        password = secrets.token_hex(12)
        self.step("administrator", stdin=f"{password}\n")
        self.log_in(password)
        self.step("revoke root")
        with pytest.raises(AssertionError, match="403"):
            self.shell("bao token lookup")
        (self.folder / "root-token").write_text(self.log_in(password))

    def log_in(self, password: str) -> str:
        """The new token of the administrator. Without a terminal, the password has to be asked for."""
        self.step("log in", token="", typed="password=-", stdin=password)
        return (self.folder / ".vault-token").read_text()

    def step(self, name: str, node: Node | None = None, token: str | None = None, typed: str = "", **more: str) -> str:
        """Run a step of the page against one node (the leader); ``typed`` is what its holder types."""
        return self.shell(STEPS[name].rstrip("\n") + (f" {typed}" if typed else ""), node, token, **more)

    def shell(
        self, script: str, node: Node | None = None, token: str | None = None, stdin: str = "", **more: str
    ) -> str:
        """What the commands print; they succeed."""
        prerequisites.require("curl")
        address = node or self.leader()
        assert address
        root = self.folder / "root-token"
        known = {"BAO_ADDR": address.url, "BAO_CACERT": str(self.ca_cert), "HOME": str(self.folder)}
        known["BAO_TOKEN"] = token if token is not None else root.read_text() if root.exists() else ""
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            env={"PATH": os.environ["PATH"], **known, **more},
            input=stdin,
            cwd=self.folder,
            capture_output=True,
            text=True,
            check=False,
            timeout=600,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def healthy(self) -> None:
        """As the page sees it: three voters, all of them well."""

        def whole() -> bool:
            output = self.step("healthy")
            return len(re.findall(r"(?m)^node\d .*(?:leader|follower) +true", output)) == 3 and "false" not in output

        # A request costs less than the page's programs, which then ask once.
        state = "sys/storage/raft/autopilot/state"
        wait(
            lambda: self.root("GET", state).get("data", {}).get("healthy") is True, "autopilot sees no healthy cluster"
        )
        wait(whole, "the cluster does not become healthy")

    def opened(self) -> Vault:
        """The vault in it, over one of its nodes."""
        options = {"backend": "openbao", "url": self.nodes[0].url, "mount": "keyops", "ca_cert": str(self.ca_cert)}
        wanted = {"policies": ["keyops-migrator"], "no_default_policy": True}
        token = self.root("POST", "auth/token/create", wanted)["auth"]["client_token"]
        options |= {"auth_method": "token", "token": token, "validate_certs": True}
        return open_vault({**options, "connections": 16, "timeout": 60})


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PageCluster]:
    with PageCluster(tmp_path_factory.mktemp("production") / "first", 3) as cluster:
        cluster.step("policy")
        cluster.administer()
        duties = {"keyops_vault_duties": ["archiver", "migrator"]}
        made = run_role(cluster, keyops_vault_agents=[], **duties)
        assert "status=0" in made and "may not write keyops/data/README" not in " ".join(made.split())
        yield cluster


def test_the_administrator_sets_up_a_namespace(cluster: PageCluster) -> None:
    """With the policy's paths once more, and not without."""
    cluster.shell("bao namespace create team")
    node = cluster.nodes[0]
    admin = {"backend": "openbao", "url": node.url, "ca_cert": str(cluster.ca_cert), "namespace": "team"}
    assert cluster.ask(node, "GET", "team/sys/auth", token=cluster.root_token)[0] == 403
    (policy,) = re.findall(r"<<'END'\n(.*?)END\n", STEPS["policy"], re.DOTALL)
    cluster.shell("bao policy write keyops-administrator -", stdin=policy + policy.replace('path "', 'path "team/'))
    assert "status=0" in run_role(cluster, keyops_vault_admin=admin, keyops_vault_agents=[])


def test_build_restart_lose_and_restore(cluster: PageCluster) -> None:
    """The page from its configuration to the restored snapshot; objects of the vault are there all the time."""
    cluster.healthy()
    with cluster.opened() as vault:
        vault.create({"events/000000000001": b"before the snapshot"})
    token = cluster.step("backup token").split()[-1]
    snapshot = str(cluster.folder.parent / "snapshot")
    cluster.step("save", token=token, SNAPSHOT=snapshot)
    assert os.stat(snapshot).st_mode & 0o777 == 0o600
    with pytest.raises(AssertionError, match="403"):
        cluster.shell("bao kv get -mount=keyops events/000000000001", token=token)
    with cluster.opened() as vault:
        vault.create({"events/000000000002": b"behind the snapshot"})

    _restart_one_by_one(cluster)
    with cluster.opened() as vault:
        assert len(vault.read(["events/000000000001", "events/000000000002"])) == 2
    assert (cluster.folder.parent / "audit.log").stat().st_size > 0

    _go_on_alone(cluster)
    with cluster.opened() as vault:
        assert len(vault.read(["events/000000000001", "events/000000000002"])) == 2

    _restore(cluster, Path(snapshot))


def _restart_one_by_one(cluster: PageCluster) -> None:
    leader = cluster.leader()
    standby = next(node for node in cluster.nodes if node != leader)
    for node in (standby, leader):
        assert node
        if node == cluster.leader():
            cluster.step("step down", node)
            wait(lambda node=node: cluster.leader() not in (None, node), "nobody takes over")  # type: ignore[misc]
        cluster.kill(node)
        cluster.start(node)
        cluster.unseal(node)
        cluster.healthy()


def _go_on_alone(cluster: PageCluster) -> None:
    """Two nodes are lost for good."""
    for node in cluster.nodes:
        cluster.kill(node)
    node = cluster.nodes[0]
    script = STEPS["alone"].replace("/var/lib/openbao/", f"{node.folder}/raft/")
    script = script.replace("vault-1.example.com:8201", f"127.0.0.1:{node.cluster_port}").replace("vault-1", node.name)
    cluster.shell(script, node)
    cluster.start(node)
    cluster.unseal(node)
    wait(lambda: cluster.leader() == node, "it does not go on alone")


def _restore(old: PageCluster, snapshot: Path) -> None:
    """All of it is lost, and comes back in a new cluster from the snapshot and the old keys."""
    with PageCluster(old.folder.parent / "second", 1) as new:
        new.step("restore", SNAPSHOT=str(snapshot))
        for name in ("keys", "root-token"):
            (new.folder / name).write_text((old.folder / name).read_text())
        wait(lambda: new.leader() is None, "it does not take the snapshot's keys")
        new.unseal(new.nodes[0])
        wait(lambda: new.leader() is not None, "it does not come up")
        with new.opened() as vault:
            assert vault.list("events/") == ["events/000000000001"]
            assert vault.read(["events/000000000001"]) == {"events/000000000001": b"before the snapshot"}
        _let_nobody_log_in(new)
        _come_back(new)


def _let_nobody_log_in(cluster: PageCluster) -> None:
    """No token, no administrator."""
    cluster.shell("bao delete auth/userpass/users/alice")
    cluster.step("revoke root")
    with pytest.raises(AssertionError, match="403"):
        cluster.shell("bao operator generate-root -init")
    with pytest.raises(AssertionError, match="405"):
        cluster.step("begin")


def _come_back(cluster: PageCluster) -> None:
    """Three holders of unseal keys make a root token, and it makes an administrator."""
    node = cluster.nodes[0]
    cluster.shell(STEPS["allow"].replace("/etc/openbao/openbao.hcl", str(node.folder / "config.json")), node)
    cluster.kill(node)
    cluster.start(node)
    cluster.unseal(node)
    wait(lambda: cluster.leader() is not None, "it does not come up")
    begun = json.loads(cluster.step("begin"))
    for key in (cluster.folder / "keys").read_text().split()[:3]:
        answer = json.loads(cluster.step("give key", stdin=f"{key}\n", NONCE=begun["nonce"]))
    token = cluster.step("decode", ENCODED=answer["encoded_token"], OTP=begun["otp"]).strip()
    (cluster.folder / "root-token").write_text(token)
    cluster.administer()
    assert "keyops-administrator" in cluster.shell("bao policy list")
