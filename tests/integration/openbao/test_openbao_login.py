# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Logins by each method against real servers: one for all workers of a play, counted in the servers' audit logs; and
reads through a standby that are never behind."""

from __future__ import annotations

import base64
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from faults.fault_runs import Child
from harness import soak
from plays import host_side
from plays.local_play import CHECKOUT, task
from vaults.openbao_faults import FaultyCluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    OptionError,
    VaultForbidden,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

_POLICY = 'path "keyops/*" { capabilities = ["create", "read", "list"] }'
_WORKERS = 6
_WITHOUT_SECRET_ID = {"bind_secret_id": False, "secret_id_bound_cidrs": ["127.0.0.0/8"]}


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FaultyCluster]:
    with FaultyCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        cluster.mount("keyops")
        cluster.root("PUT", "sys/policies/acl/writer", {"policy": _POLICY})
        for method in ("approle", "cert", "jwt"):
            cluster.root("POST", f"sys/auth/{method}", {"type": method})
        # What this process has imported, the forked ones need not import again.
        with open_vault(_options(cluster, cluster.url, token=cluster.root_token)) as vault:
            assert vault.list("events/") == []
        yield cluster


def _approle(cluster: FaultyCluster, dummy: Path) -> dict:
    cluster.root("POST", "auth/approle/role/writer", {"token_policies": ["writer"], "token_no_default_policy": True})
    role_id = cluster.root("GET", "auth/approle/role/writer/role-id")["data"]["role_id"]
    secret_id = cluster.root("POST", "auth/approle/role/writer/secret-id", {})["data"]["secret_id"]
    return {"auth_method": "approle", "role_id": role_id, "secret_id": secret_id}


def _cert(cluster: FaultyCluster, folder: Path) -> dict:
    """A client certificate that openssl makes."""
    key, certificate = folder / "client.key", folder / "client.pem"
    host_side.openssl(
        *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", 2),
        *("-subj", "/CN=writer", "-addext", "extendedKeyUsage=clientAuth", "-keyout", key, "-out", certificate),
    )
    role = {"certificate": certificate.read_text(), "token_policies": ["writer"]}
    cluster.root("POST", "auth/cert/certs/writer", role)
    return {"auth_method": "cert", "role": "writer", "client_cert": str(certificate), "client_key": str(key)}


def _jwt(cluster: FaultyCluster, folder: Path) -> dict:
    """A JSON Web Token that openssl signs."""
    key = folder / "issuer.key"
    host_side.openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", key)
    public = host_side.openssl("pkey", "-in", key, "-pubout").decode()
    cluster.root("POST", "auth/jwt/config", {"jwt_validation_pubkeys": [public]})
    role = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": ["keyops"], "token_policies": ["writer"]}
    cluster.root("POST", "auth/jwt/role/writer", role)
    now = int(time.time())
    parts = [{"alg": "RS256", "typ": "JWT"}, {"sub": "w", "aud": "keyops", "iat": now, "nbf": now, "exp": now + 600}]
    text = ".".join(_url64(json.dumps(part).encode()) for part in parts)
    signature = host_side.openssl("dgst", "-sha256", "-sign", key, stdin=text.encode())
    return {"auth_method": "jwt", "role": "writer", "jwt": f"{text}.{_url64(signature)}"}


def _url64(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


_METHODS: dict[str, Callable[[FaultyCluster, Path], dict]] = {"approle": _approle, "cert": _cert, "jwt": _jwt}


def _options(cluster: FaultyCluster, url: str, **more: object) -> dict:
    return {
        "backend": "openbao",
        "url": url,
        "mount": "keyops",
        "ca_cert": str(cluster.ca_cert),
        "validate_certs": True,
        "auth_method": "token",
        "connections": 8,
        "timeout": 300,
        **more,
    }


@pytest.mark.parametrize("method", _METHODS)
def test_one_login_for_all_workers(cluster: FaultyCluster, tmp_path: Path, method: str) -> None:
    """Forked at once, through a standby; each creates what is new and what all of them create."""
    standby = next(node for node in cluster.nodes if node != cluster.active())
    options = _options(cluster, standby.url, **_METHODS[method](cluster, tmp_path))
    before = cluster.logins()

    def work(number: int) -> list[str]:
        with open_vault(options) as vault:
            own = {f"events/{method}{number}x{index}": b"" for index in range(10)}
            return sorted(vault.create({**own, f"events/{method}": b""}))

    children = [Child(lambda number=number: work(number)) for number in range(_WORKERS)]
    created = [path for child in children for path in child.result()]
    assert len(created) == len(set(created)) == _WORKERS * 10 + 1
    assert cluster.logins() == before + 1


@pytest.mark.parametrize("method", _METHODS)
def test_a_refused_login(cluster: FaultyCluster, tmp_path: Path, method: str) -> None:
    options = _options(cluster, cluster.url, **_METHODS[method](cluster, tmp_path))
    wrong = {"approle": {"secret_id": "wrong"}, "cert": {"role": "unknown"}, "jwt": {"jwt": "e30.e30.e30"}}[method]
    with open_vault({**options, **wrong}) as vault, pytest.raises(VaultForbidden, match=method):
        vault.exists(["events/1"])


def _create_approle(cluster: FaultyCluster, name: str, **settings: object) -> dict:
    """Create an AppRole with the policy ``writer``, and return the options for a login without a secret ID."""
    cluster.root("POST", f"auth/approle/role/{name}", {"token_policies": ["writer"], **settings})
    role_id = cluster.root("GET", f"auth/approle/role/{name}/role-id")["data"]["role_id"]
    return {"auth_method": "approle", "role_id": role_id}


def test_an_approle_without_a_secret_id(cluster: FaultyCluster, reported: list[Message]) -> None:
    login = _create_approle(cluster, "unbound", **_WITHOUT_SECRET_ID)
    with open_vault(_options(cluster, cluster.url, **login)) as vault:
        assert vault.create({"events/unbound": b""})
        vault.report_expiring_credential()
    assert not reported


def test_a_forgotten_secret_id_is_named(cluster: FaultyCluster) -> None:
    options = _options(cluster, cluster.url, **_create_approle(cluster, "bound"))
    with open_vault(options) as vault, pytest.raises(OptionError, match=r"vault\.secret_id: is missing.*BAO_SECRET_ID"):
        vault.require_writable()
    with open_vault({**options, "role_id": "wrong"}) as vault, pytest.raises(VaultForbidden, match="No secret ID"):
        vault.require_writable()


@pytest.mark.parametrize("command", ["agent", "proxy"])
def test_a_proxy_supplies_the_token(cluster: FaultyCluster, monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    monkeypatch.setenv("BAO_TOKEN", "a token that would replace the proxy's")
    role_id = _create_approle(cluster, command, **_WITHOUT_SECRET_ID)["role_id"]
    path = f"events/{command}"
    with cluster.run_proxy(command, role_id) as url, open_vault(_options(cluster, url, auth_method="none")) as vault:
        assert vault.create({path: b"first"}) == {path}
        assert vault.create({path: b"second"}) == frozenset()
        assert vault.read([path]) == {path: b"first"}
        assert path in vault.list("events/")
        with pytest.raises(VaultForbidden, match="policy"):
            vault.destroy([path])


def test_a_missing_proxy_is_named(cluster: FaultyCluster) -> None:
    options = _options(cluster, cluster.url, auth_method="none")
    with open_vault(options) as vault, pytest.raises(VaultForbidden, match="use_auto_auth_token"):
        vault.require_writable()


@pytest.mark.parametrize(("token_uses", "logins"), [(1, 0), (3, 1)])
def test_a_limit_of_token_uses_is_named(cluster: FaultyCluster, token_uses: int, logins: int) -> None:
    """Either the concurrent requests use up each new token, or the secret ID allows no second login."""
    name = f"limited{token_uses}"
    login = _create_approle(cluster, name, token_num_uses=token_uses, secret_id_num_uses=logins)
    login["secret_id"] = cluster.root("POST", f"auth/approle/role/{name}/secret-id", {})["data"]["secret_id"]
    options = _options(cluster, cluster.url, **login)
    with open_vault(options) as vault, pytest.raises(VaultForbidden, match=f"token_num_uses={token_uses}"):
        vault.create({f"events/{name}x{number}": b"" for number in range(40)})


def test_a_rate_limit_is_not_taken_for_a_seal(cluster: FaultyCluster) -> None:
    """The server's message quotes the path, which has the word ``sealed``."""
    cluster.mount("slow")
    options = _options(cluster, cluster.active().url, token=cluster.root_token, mount="slow")
    with open_vault(options) as vault:
        vault.require_writable()
    cluster.root("POST", "sys/quotas/rate-limit/slow", {"path": "slow", "rate": 1, "interval": "1h"})
    with open_vault({**options, "timeout": 3}) as vault, pytest.raises(VaultUnavailable, match="sys/quotas"):
        vault.create({"sealed/1": b"", "sealed/2": b""})


def test_one_login_for_a_play(cluster: FaultyCluster, tmp_path: Path) -> None:
    """Through ansible-playbook: several tasks on several hosts, in as many workers."""
    vault = _options(cluster, cluster.url, **_approle(cluster, tmp_path))
    before = cluster.logins()
    _play(tmp_path, [task("lifecycle_log_info"), task("key_archive_info")], vault)
    assert cluster.logins() == before + 1


def _play(folder: Path, tasks: list[dict], vault: dict) -> None:
    hosts = "".join(f"host{number} ansible_connection=local\n" for number in range(2))
    (folder / "inventory").write_text(hosts)
    defaults = {"group/keyops.lifecycle.vault": {"vault": vault}}
    play = {"hosts": "all", "gather_facts": False, "tasks": tasks, "module_defaults": defaults}
    (folder / "play.json").write_text(json.dumps([play]))
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "inventory", "play.json"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_standby_is_never_behind(cluster: FaultyCluster) -> None:
    """Objects created at the leader, each read at once from a standby."""
    cluster.wait_ready()
    leader = cluster.active()
    standbys = [node for node in cluster.nodes if node != leader]
    with open_vault(_options(cluster, leader.url, token=cluster.root_token)) as writing:
        readers = [open_vault(_options(cluster, node.url, token=cluster.root_token)) for node in standbys]
        missed = 0
        for number in range(soak.times(60, 300)):
            path = f"events/behind{number}"
            writing.create({path: b"new"})
            missed += readers[number % 2].read([path]) != {path: b"new"}
        for reader in readers:
            reader.close()
    assert missed == 0
