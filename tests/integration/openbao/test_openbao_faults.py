# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archival runs that a fault meets, against three vault servers: no record is lost, and none is doubled.

Each run is several hosts at once, whose archiver has the rights of its duty and reaches the servers through a load
balancer. What passes by is outlived: no batch fails. What does not (a spent token, a full disk) is told clearly, and
the next run finishes.
"""

from __future__ import annotations

import itertools
import json
import os
import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path

import jinja2
import pytest
from faults.fault_runs import Fault, Runs
from harness import soak
from plays import story
from vaults.openbao_faults import FaultyCluster
from vaults.outside_server import OutsideServer

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultFull, VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

pytestmark = pytest.mark.full


_TEMPLATES = Path(__file__).parents[3] / "roles/vault/templates"

_DEFAULTS = {"validate_certs": True, "auth_method": "token", "connections": 4, "timeout": 300}


_MOUNT = "faults"

#: What happens to the servers, and how many seconds it lasts at the least and at the most.
_SERVER_FAULTS = {
    "cut_between_nodes": (0, 1),
    "killed_leader": (0, 1),
    "sealed_leader": (0, 1),
    "all_killed": (0, 1),
    "paused_leader": (1, 3),
    "isolated_leader": (1, 4),
}


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FaultyCluster]:
    with FaultyCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        cluster.root("POST", "sys/auth/approle", {"type": "approle"})
        # Before any fault: a leader that was isolated comes back as a standby that learns of no new engine.
        for name in (_MOUNT, "filler"):
            cluster.mount(name)
        yield cluster


@pytest.fixture(name="all_runs", scope="module")
def _all_runs(cluster: FaultyCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Runs]:
    """One vault; at the end everything in it is still the same, and its log verifies."""
    token = cluster.token(_MOUNT, _render_archiver_policy())
    scene, server = story.create_scene(tmp_path_factory.mktemp("scene")), OutsideServer(cluster, _MOUNT)
    # What this process has imported, the forked ones need not import again.
    first = scene.machine("first")
    scene.generate(first)
    scene.archive(first, vault=_options(cluster, token=token))
    runs = Runs(scene, lambda: _options(cluster, token=token), server)
    runs.measure()
    yield runs
    known = server.forget()
    assert server.look().objects.items() >= known.items()
    with open_vault(_options(cluster, token=cluster.root_token)) as vault:
        assert event_log.verify(vault).problems == ()


@pytest.fixture(name="runs")
def _runs(cluster: FaultyCluster, all_runs: Runs) -> Iterator[Runs]:
    """The runs go on in the same vault; a test may give them another login."""
    cluster.wait_ready()
    runs = replace(all_runs)
    yield runs
    all_runs.usual = runs.usual


def _render_archiver_policy() -> str:
    """Return the policy that the role vault installs."""
    environment = jinja2.Environment(loader=jinja2.FileSystemLoader(_TEMPLATES), undefined=jinja2.StrictUndefined)
    environment.filters["to_json"] = json.dumps
    template = environment.get_template("archiver.hcl.j2")
    return template.render(mount=_MOUNT, approle=f"auth/approle/role/{_MOUNT}", renews=False, supports_scan=False)


def _options(cluster: FaultyCluster, mount: str = _MOUNT, **login: object) -> dict:
    return {
        "backend": "openbao",
        "url": cluster.url,
        "mount": mount,
        "ca_cert": str(cluster.ca_cert),
        **_DEFAULTS,
        **login,
    }


def _repeat(
    runs: Runs,
    fault: Fault,
    lasts: tuple[float, float] = (0, 1),
    until: Callable[[set[str]], bool] = lambda _errors: True,
) -> set[str]:
    """Return the errors of several runs. They continue until a fault has met the work, as ``until`` reports."""
    errors: set[str] = set()
    least = 1 if soak.FACTOR == 1 else soak.times(5, 5)
    deadline = time.monotonic() + 600
    for number in itertools.count(1):
        errors |= {batch.error for batch in runs.run(fault, lasts) if batch.error}
        if number >= least and (until(errors) or time.monotonic() > deadline):
            break
    return errors


def test_lost_answers(cluster: FaultyCluster, runs: Runs) -> None:
    """Every n-th request is carried out, or not, and its answer is lost."""
    for every in (2, 3, 4, 5, 7, 9, 11, 17):
        assert not [batch.error for batch in runs.run(partial(cluster.lost_answers, every), (1, 2)) if batch.error]


@pytest.mark.parametrize("fault", list(_SERVER_FAULTS))
def test_a_fault_of_servers(cluster: FaultyCluster, runs: Runs, fault: str) -> None:
    """A standby may also send a client's request to the leader again, and nobody tells the client."""
    assert not _repeat(runs, getattr(cluster, fault), _SERVER_FAULTS[fault])


@pytest.mark.parametrize("seconds", [1, 600])
def test_spent_login(cluster: FaultyCluster, runs: Runs, seconds: int) -> None:
    """Tokens end by themselves after a second, or are revoked in the middle of a run: the archiver logs in again."""
    role = {"token_policies": [_MOUNT], "token_no_default_policy": True, "token_ttl": f"{seconds}s"}
    cluster.root("POST", f"auth/approle/role/{_MOUNT}", role)
    role_id = cluster.root("GET", f"auth/approle/role/{_MOUNT}/role-id")["data"]["role_id"]
    secret_id = cluster.root("POST", f"auth/approle/role/{_MOUNT}/secret-id", {})["data"]["secret_id"]
    login = {"auth_method": "approle", "role_id": role_id, "secret_id": secret_id}
    runs.options = lambda: _options(cluster, **login)

    @contextmanager
    def revoked() -> Iterator[None]:
        cluster.root("PUT", "sys/leases/revoke-prefix/auth/approle/login", {"sync": True})
        yield

    enough = cluster.logins() + 2
    assert not _repeat(runs, revoked if seconds > 1 else nullcontext, until=lambda _errors: cluster.logins() >= enough)
    assert cluster.logins() >= enough


def test_spent_token(cluster: FaultyCluster, runs: Runs) -> None:
    """A token that somebody has given ends in the middle of a run: that is told, and the next one finishes."""
    tokens = [cluster.token(_MOUNT, _render_archiver_policy())]
    runs.options = lambda: _options(cluster, token=tokens[-1])

    @contextmanager
    def revoked() -> Iterator[None]:
        cluster.root("POST", "auth/token/revoke", {"token": tokens[-1]})
        tokens.append(cluster.token(_MOUNT, _render_archiver_policy()))
        yield

    errors = _repeat(runs, revoked, until=bool)
    assert {error.split(":")[0] for error in errors} == {"VaultForbidden"}
    assert all("vault.token" in error for error in errors)


@pytest.mark.needs("root")
def test_full_disks(cluster: FaultyCluster, runs: Runs) -> None:
    """No server can write any more: that is told, and when there is space again, the next run finishes.

    A server says so when its log does not take the request; when only its storage does not, it dies.
    """
    seen = set()

    @contextmanager
    def full() -> Iterator[None]:
        options = _options(cluster, "filler", token=cluster.root_token, timeout=5)
        with cluster.full_disks():
            with open_vault(options) as vault, pytest.raises((VaultFull, VaultUnavailable)) as error:
                for dummy in range(100):  # what the servers' files have free inside goes first
                    vault.create({f"sealed/{secrets.token_hex(8)}": os.urandom(250_000) for dummy in range(2)})
            seen.add(error.type.__name__)
            yield

    errors = _repeat(runs, full)
    assert {error.split(":")[0] for error in errors} <= {"VaultFull", "VaultUnavailable"}
    print(f"a full disk was told as {sorted(seen)}")
