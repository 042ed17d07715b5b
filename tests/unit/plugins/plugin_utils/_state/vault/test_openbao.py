# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a vault server's answers mean, one by one."""

from __future__ import annotations

import base64
import itertools
import json
import multiprocessing
import os
import re
import socket
import ssl
import subprocess
import threading
import traceback
import urllib.request
from datetime import UTC, datetime, timedelta, timezone

import pytest
import urllib3

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    ArchiveExpires,
    NotAVault,
    OptionError,
    VaultError,
    VaultForbidden,
    VaultFull,
    VaultReadOnly,
    VaultSealed,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import (
    outages,
    server_connection,
    server_expiry,
    server_transports,
    turns,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import server as server_module
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.openbao import OpenBaoVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_options import (
    read_server_options,
)
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._state.vault.scripted_server import (
    ScriptedServer,
)

CREATED = 200, {"data": {"version": 1}}
DENIED = 403, {"errors": ["1 error occurred:\n\t* permission denied\n\n"]}
SPENT = 403, {"errors": ["2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n"]}
TAKEN = 400, {"errors": ["check-and-set parameter did not match the current version"]}
METADATA = 200, {"data": {"versions": {"1": {"destroyed": False, "deletion_time": ""}}}}
SEALED = 503, {"errors": ["Vault is sealed"]}


def opened(server, timeout=5, writable=True, **more):
    options = {"backend": "openbao", "url": server.url, "mount": "m", "auth_method": "token", "token": "t"}
    options |= {"validate_certs": True, "connections": 4, "timeout": timeout, **more}
    return OpenBaoVault(read_server_options(options, {}), writable=writable)


def in_turn(*answers):
    """Answers one after the other; the last one again and again. One that can be called gets the request."""
    left = list(answers)

    def answer(request):
        reply = left.pop(0) if len(left) > 1 else left[0]
        return reply(request) if callable(reply) else reply

    return answer


def store(lose=(), denied=False):
    """A server that keeps objects; it carries out the creations of these numbers, but cuts their answers off."""
    kept, numbers = {}, iter(range(1, 1000))

    def answer(request):
        path = request.path.split("/", 2)[2]
        if request.method == "POST":
            lost = next(numbers) in lose
            if path in kept:
                return DENIED if denied else TAKEN
            kept[path] = request.body["data"]
            return None if lost else CREATED
        if path not in kept:
            return 404, {"errors": []}
        return METADATA if "/metadata/" in request.path else (200, {"data": {"data": kept[path]}})

    return answer


def test_a_denied_create_of_what_exists_is_no_error():
    with ScriptedServer(store(denied=True)) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == {"events/1"}
        assert vault.create({"events/1": b"b"}) == frozenset()


def test_a_denied_create_of_what_does_not_exist_is_forbidden():
    with ScriptedServer(in_turn(DENIED, (404, {"errors": []}))) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(VaultForbidden, match="policy"):
            vault.create({"events/1": b"a"})


def test_where_all_is_denied_nothing_is_taken_for_existing():
    with ScriptedServer(in_turn(DENIED)) as server, opened(server) as vault:
        for ask in (lambda: vault.create({"events/1": b"a"}), lambda: vault.exists(["events/1"])):
            with pytest.raises(VaultForbidden):
                ask()
        for ask in (lambda: vault.read(["events/1"]), lambda: vault.list("events/")):
            with pytest.raises(VaultForbidden):
                ask()


def test_a_spent_token_is_told_as_one():
    with ScriptedServer(in_turn(SPENT)) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(VaultForbidden, match=r"vault\.token"):
            vault.create({"events/1": b"a"})


@pytest.mark.parametrize("denied", [False, True])
def test_a_creation_whose_answer_was_lost_is_ours(denied):
    with ScriptedServer(store(lose={1}, denied=denied)) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == {"events/1"}
        assert vault.create({"events/1": b"a"}) == frozenset()


@pytest.mark.parametrize("denied", [False, True])
def test_a_creation_that_was_sent_twice_between_us_and_the_leader_is_ours(denied):
    """A standby whose connection to the leader breaks does that, and answers with what the second one was told."""
    answer = store(denied=denied)

    def twice(request):
        return (answer(request), answer(request))[1] if request.method == "POST" else answer(request)

    with ScriptedServer(twice) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == {"events/1"}
        assert vault.create({"events/1": b"a"}) == frozenset()


@pytest.mark.parametrize("lost", [[], [None]])
def test_another_writers_object_is_not_ours_though_its_content_is(lost):
    theirs = 200, {"data": {"data": {"content": base64.b64encode(b"a").decode(), "writer": "theirs"}}}
    with ScriptedServer(in_turn(*lost, TAKEN, theirs)) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == frozenset()


def test_a_writer_that_may_not_read_is_told_that_it_exists():
    with ScriptedServer(in_turn(DENIED, DENIED, METADATA)) as server, opened(server) as vault:
        assert vault.create({"sealed/1": b"a"}) == frozenset()


def test_a_past_that_lacks_what_is_taken_is_asked_again():
    absent = 404, {"errors": []}
    theirs = 200, {"data": {"data": {"content": "", "writer": "theirs"}}}
    with ScriptedServer(in_turn(TAKEN, absent, absent, theirs)) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == frozenset()


@pytest.mark.parametrize("status", [412, 429, 472, 473, 500, 502, 503, 504])
def test_what_passes_by_is_outlived(status):
    passing = status, {"errors": ["not now"]}
    with ScriptedServer(in_turn(passing, passing, CREATED)) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == {"events/1"}
        assert server.count("m/data/events/1") == 3


@pytest.mark.parametrize("begin", ["Upgrading", "Waiting for the primary to upgrade"])
def test_a_new_engine_is_waited_for(begin):
    upgrading = 400, {"errors": [f"{begin} from non-versioned to versioned data. This backend will be unavailable"]}
    with ScriptedServer(in_turn(upgrading, CREATED)) as server, opened(server) as vault:
        assert vault.create({"events/1": b"a"}) == {"events/1"}


def test_an_engine_that_deletes_by_itself_gets_nothing():
    deleting = 200, {"data": {"delete_version_after": "768h0m0s"}}
    with ScriptedServer(in_turn(METADATA), config=deleting) as server:
        with opened(server) as vault, pytest.raises(ArchiveExpires):
            vault.create({"events/1": b"a"})
        assert not server.requests
        with opened(server, writable=False) as vault:
            assert vault.exists(["events/1"])
    # If the setting is changed after the check, the answer to the next object tells.
    ending = 200, {"data": {"version": 1, "deletion_time": "2126-01-01T00:00:00.123456789Z"}}
    with ScriptedServer(in_turn(ending)) as server, opened(server) as vault, pytest.raises(ArchiveExpires):
        vault.create({"events/1": b"a"})


def test_a_credential_that_may_not_check_for_automatic_deletion_writes_nothing():
    with ScriptedServer(in_turn(METADATA), config=DENIED) as server, opened(server) as vault:
        with pytest.raises(VaultForbidden, match="run the playbook vault"):
            vault.create({"events/1": b"a"})
        assert not server.requests


@pytest.mark.parametrize(("year", "exists"), [("2026-01", False), ("2126-01", True)])
def test_a_deletion_in_the_future_is_none(year, exists):
    versions = {"1": {"deletion_time": f"{year}-01T00:00:00.123456789Z", "destroyed": False}}
    with ScriptedServer(in_turn((200, {"data": {"versions": versions}}))) as server, opened(server) as vault:
        assert bool(vault.exists(["events/1"])) is exists


@pytest.mark.parametrize(("days", "remarked"), [(20, True), (40, False), (None, False)])
def test_a_secret_id_that_ends_soon_is_remarked(days, remarked, reported):
    """Of 90 days; or its end may not be asked."""
    ends = datetime.now(UTC) + timedelta(days=days or 0)
    life = {"secret_id_ttl": 90 * 86400, "expiration_time": ends.strftime("%Y-%m-%dT%H:%M:%S.123456789Z")}
    login = 200, {"auth": {"client_token": "t", "lease_duration": 3600}}
    own = 200, {"data": {"meta": {"role_name": "keyops-agent-x"}}}
    answers = login, own, (200, {"data": life}) if days else DENIED
    approle = {"auth_method": "approle", "role_id": f"r{days}", "secret_id": "hidden"}
    with ScriptedServer(in_turn(*answers)) as server, opened(server, **approle) as vault:
        vault.report_expiring_credential()
        assert server.requests[2].path == "auth/approle/role/keyops-agent-x/secret-id/lookup"
    assert bool(reported) is remarked and "hidden" not in str(reported)
    assert not remarked or f"{ends:%Y-%m-%d}" in reported[0].cause


@pytest.mark.parametrize("offset_hours", [-8, 5.5])
def test_the_expiry_of_a_secret_id_is_read_with_its_time_zone(offset_hours, reported):
    expiry = datetime.now(UTC) + timedelta(minutes=30)
    local_expiry = expiry.astimezone(timezone(timedelta(hours=offset_hours)))
    secret_id = {"secret_id_ttl": 4 * 3600, "expiration_time": local_expiry.isoformat()}
    server_expiry.report_expiring_secret_id(secret_id, "auth/approle/role/archiver")
    assert f"{expiry:%Y-%m-%dT%H:%M:%SZ}" in reported[0].cause


def test_what_does_not_pass_by_is_told_at_once():
    with ScriptedServer(in_turn((400, {"errors": ["no"]}))) as server, opened(server) as vault:
        with pytest.raises(VaultError, match="400 no"):
            vault.create({"events/1": b"a"})
        assert len(server.requests) == 1


@pytest.mark.parametrize("health", [SEALED, (503, {"sealed": True, "initialized": True}), (200, {"cluster_id": "c"})])
def test_a_sealed_server_is_told_as_one(health):
    with ScriptedServer(in_turn(SEALED), health=health) as server, opened(server, timeout=1) as vault:  # noqa: SIM117
        with pytest.raises(VaultSealed, match="unseal"):
            vault.read(["events/1"])


def test_a_full_disk_is_told_at_once():
    full = 500, {"errors": ["1 error occurred:\n\t* write raft.db: no space left on device\n\n"]}
    with ScriptedServer(in_turn(full)) as server, opened(server) as vault, pytest.raises(VaultFull):
        vault.create({"events/1": b"a"})


class Clock:
    """Replaces the client's module ``time``. Time passes only in its pauses, and by ``tick`` at each reading."""

    def __init__(self):
        self.now = 0.0
        self.tick = 0.0

    def monotonic(self):
        self.now += self.tick
        return self.now

    def sleep(self, seconds):
        self.now += seconds


@pytest.fixture(name="clock")
def _clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(server_module, "time", clock)
    monkeypatch.setattr(server_connection, "time", clock)
    return clock


@pytest.fixture(name="read_timeouts")
def _read_timeouts(monkeypatch, clock):
    """The read timeout of each HTTP request that the client attempts. One that expires advances the clock."""
    read_timeouts = []
    real_send = server_transports.Transport.send

    def send(transport, request):
        read_timeouts.append(request.timeout)
        try:
            return real_send(transport, request)
        except urllib3.exceptions.ReadTimeoutError:
            clock.sleep(request.timeout)
            raise

    monkeypatch.setattr(server_transports.Transport, "send", send)
    return read_timeouts


def test_a_server_that_hangs_is_given_up_in_time(clock, read_timeouts):
    given_up = threading.Event()

    def hanging(_request):
        given_up.wait(600)

    with ScriptedServer(hanging) as server, opened(server, timeout=1) as vault:
        with pytest.raises(VaultUnavailable, match="cannot be reached"):
            vault.create({"events/1": b"a"})
        given_up.set()
    assert set(read_timeouts) == {1}
    assert clock.now == 1


def test_where_nobody_listens():
    with ScriptedServer(in_turn(CREATED)) as server:
        vault = opened(server, timeout=1)
    with vault, pytest.raises(VaultUnavailable, match=r"vault\.url"):
        vault.read(["events/1"])


@pytest.mark.parametrize(
    "answer",
    [
        (404, {"errors": ['no handler for route "m/data/events/1"; route entry not found.']}),
        (404, {"errors": ["Invalid path for a versioned K/V secrets engine."]}),
        (200, {"data": {"content": "x"}}),
        (405, {"errors": ["1 error occurred:\n\t* unsupported operation\n\n"]}),
    ],
)
def test_no_engine_of_version_2(answer):
    with ScriptedServer(in_turn(answer)) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(NotAVault, match=r"vault\.mount"):
            vault.read(["events/1"])


def test_an_engine_of_version_1_is_told_as_one():
    """It would store ``options`` and ``data`` as two values and answer 204; only a create finds out."""
    with ScriptedServer(in_turn((204, {}))) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(NotAVault, match="version 2"):
            vault.create({"events/1": b"a"})


@pytest.mark.parametrize("data", [{}, {"content": 5}, {"content": "not base64!"}, {"value": "x"}])
def test_what_another_program_wrote_stops_no_reader(data):
    """It is read as its JSON, which is nothing that the layers above take for one of their own."""
    with ScriptedServer(in_turn((200, {"data": {"data": data}}))) as server, opened(server) as vault:
        assert vault.read(["events/1"]) == {"events/1": json.dumps(data).encode()}


@pytest.mark.parametrize(
    "engine",
    [
        (200, {"data": {"type": "kv", "options": {"version": "1"}}}),
        (200, {"data": {"type": "kv", "options": None}}),
        (200, {"data": {"type": "transit", "options": {}}}),
        (200, {"data": "text"}),
        (200, {}),
        (404, {"errors": []}),
        (404, {}),
    ],
)
def test_what_is_no_engine_is_not_taken_for_an_empty_vault(engine):
    with ScriptedServer(in_turn((404, {"errors": []})), engine=engine) as server:
        for ask in (
            lambda vault: vault.list("events/"),
            lambda vault: vault.read(["events/1"]),
            lambda vault: vault.exists(["a/1"]),
        ):
            with opened(server) as vault, pytest.raises(NotAVault, match=r"vault\.mount"):
                ask(vault)
        assert not server.requests


def test_an_engine_that_this_credential_may_not_use_is_told():
    with ScriptedServer(in_turn(CREATED), engine=DENIED) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(VaultForbidden, match=r"vault\.mount"):
            vault.create({"events/1": b"a"})


@pytest.mark.parametrize(
    "answer", [(404, {}), (200, {}), (200, {"data": "text"}), (200, {"data": {}}), (404, {"a": 1})]
)
def test_an_answer_of_another_shape_is_told(answer):
    """As a proxy's page would be: absent is what the vault itself says is absent."""
    with ScriptedServer(in_turn(answer)) as server, opened(server) as vault:
        for ask in (
            lambda: vault.list("events/"),
            lambda: vault.read(["events/1"]),
            lambda: vault.exists(["events/1"]),
        ):
            with pytest.raises(NotAVault):
                ask()


def test_names_that_are_no_objects_are_told_and_not_used():
    names = ["000000000001", "A", "a b/", "b\n", "deep/", "é"]

    def answer(request):
        return 200, {"data": {"keys": names if request.path.endswith("events") else ["deep/", "x"]}}

    with ScriptedServer(answer) as server, opened(server) as vault:
        assert vault.list("events/") == ["events/000000000001", *(f"events/{'deep/' * depth}x" for depth in (3, 2, 1))]
        assert vault.list("events/", limit=2) == ["events/000000000001", "events/deep/deep/deep/x"]
        strangers = vault.list_invalid_names("events/")
        assert strangers == ["events/A", "events/a b/", "events/b\n", "events/deep/deep/deep/deep/", "events/é"]
        assert vault.list_invalid_names("events/", 1) == strangers[:1]


def test_an_answer_without_end_is_given_up_in_time(clock):
    """The client reads its clock after each part, so the answer takes a tenth of a second for each."""

    def endless(_request):
        clock.tick = 0.1
        return 200, itertools.repeat(b" " * (1 << 16))

    with ScriptedServer(endless) as server, opened(server, timeout=10) as vault, pytest.raises(VaultUnavailable):
        vault.read(["events/1"])
    assert 10 < clock.now < 11


def test_check_mode_sends_nothing():
    with ScriptedServer(in_turn(CREATED)) as server:
        options = {"url": server.url, "mount": "m", "auth_method": "token", "token": "t"}
        options |= {"validate_certs": True, "connections": 1, "timeout": 5}
        with OpenBaoVault(read_server_options(options, {}), writable=False) as vault:
            with pytest.raises(VaultReadOnly):
                vault.create({"events/1": b"a"})
            with pytest.raises(VaultReadOnly):
                vault.destroy(["events/1"])
        assert not server.requests


def test_every_request_asks_for_the_newest_state_with_the_token():
    with ScriptedServer(in_turn((404, {"errors": []}))) as server, opened(server) as vault:
        vault.read([f"events/{number}" for number in range(20)])
        for request in server.requests:
            assert request.headers["X-Vault-Token"] == "t"
            assert request.headers["X-Vault-Index"]


def test_a_standby_that_does_not_know_its_cluster_yet_is_asked_again():
    """It would take no notice of the newest state, which belongs to a cluster, and call a new object missing."""
    with ScriptedServer(in_turn((404, {"errors": []}))) as server:
        server.health = 200, {"sealed": False, "version": "2.7.0"}
        with opened(server, timeout=1) as vault, pytest.raises(VaultUnavailable, match="joined its cluster"):
            vault.read(["events/1"])
        server.health = 200, {**server.health[1], "cluster_id": "late"}
        with opened(server) as vault:
            vault.read(["events/1"])
        (request,) = server.requests
        assert b'"late"' in base64.b64decode(request.headers["X-Vault-Index"])


def test_what_is_the_same_for_all_hosts_is_asked_once():
    with ScriptedServer(in_turn((404, {"errors": []}))) as server:
        with opened(server) as vault:
            vault.read(["events/1"])
        server.health = server.engine = server.config = (500, {"errors": ["asked again"]})
        with opened(server) as vault:
            assert vault.read(["events/1"]) == {}
            assert server.requests[-1].headers["X-Vault-Index"] == server.requests[0].headers["X-Vault-Index"]
        with opened(server, token="another", timeout=1) as vault, pytest.raises(VaultUnavailable):
            vault.read(["events/1"])


def test_a_login_is_renewed_when_its_token_is_spent():
    logins = []

    def answer(request):
        if request.path == "auth/approle/login":
            logins.append(request.body)
            return 200, {"auth": {"client_token": f"token {len(logins)}", "lease_duration": 3600}}
        return CREATED if request.headers["X-Vault-Token"] == "token 2" else SPENT

    with ScriptedServer(answer) as server:
        login = {"auth_method": "approle", "token": None, "role_id": "r", "secret_id": "s"}
        with opened(server, **login) as vault:
            assert len(vault.create({f"events/{number}": b"" for number in range(8)})) == 8
    assert logins == [{"role_id": "r", "secret_id": "s"}] * 2


def test_what_the_policy_denies_costs_no_login():
    """A role whose tokens have not even the default policy may not look itself up."""
    logins = []

    def answer(request):
        if request.path == "auth/approle/login":
            logins.append(1)
            return 200, {"auth": {"client_token": f"token {len(logins)}", "lease_duration": 3600}}
        return METADATA if "/metadata/" in request.path else DENIED

    with ScriptedServer(answer) as server:
        login = {"auth_method": "approle", "token": None, "role_id": "r", "secret_id": "s2"}
        with opened(server, **login) as vault:
            assert vault.create({f"events/{number}": b"" for number in range(8)}) == frozenset()
    assert len(logins) == 1


def test_a_refused_login():
    refused = 400, {"errors": ["invalid role or secret ID"]}
    with ScriptedServer(in_turn(refused)) as server:
        login = {"auth_method": "approle", "token": None, "role_id": "r", "secret_id": "wrong"}
        with opened(server, **login) as vault, pytest.raises(VaultForbidden, match="invalid role or secret ID"):
            vault.read(["events/1"])


@pytest.mark.parametrize(("status", "error"), [(400, "invalid role or secret ID"), (403, "permission denied")])
def test_a_refused_approle_login_is_sent_once_and_names_the_lockout(status, error):
    login = {"auth_method": "approle", "token": None, "role_id": "r", "secret_id": f"stale {status}"}
    with ScriptedServer(lambda _request: (status, {"errors": [error]})) as server:
        for _host in range(6):
            with opened(server, **login) as vault, pytest.raises(VaultForbidden, match=r"lockout .* 15 minutes"):
                vault.read(["events/1"])
    assert [request.path for request in server.requests] == ["auth/approle/login"]


@pytest.fixture(name="certificate", scope="module")
def _certificate(tmp_path_factory):
    """Of a server at 127.0.0.1, and of one elsewhere; each its own authority."""
    folder = tmp_path_factory.mktemp("tls")
    for name, place in (("here", "IP:127.0.0.1"), ("elsewhere", "DNS:vault.example.com")):
        command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        command += ["-subj", f"/CN={name}", "-addext", f"subjectAltName={place}", "-days", "2"]
        command += ["-keyout", folder / f"{name}.key", "-out", folder / f"{name}.pem"]
        subprocess.run(command, check=True, capture_output=True)
    return lambda name: (folder / f"{name}.pem", folder / f"{name}.key")


@pytest.mark.parametrize(("served", "trusted"), [("here", "elsewhere"), ("elsewhere", "elsewhere"), ("here", None)])
def test_wrong_tls(certificate, read_timeouts, served, trusted):
    """Another authority, another host, and an authority that the system does not know; nothing is tried twice."""
    ca_cert = str(certificate(trusted)[0]) if trusted else None
    with ScriptedServer(in_turn(CREATED), certificate(served)) as server:
        with opened(server, ca_cert=ca_cert) as vault, pytest.raises(VaultUnavailable, match=r"vault\.ca_cert"):
            vault.read(["events/1"])
        assert len(read_timeouts) == 1
        assert not server.requests


def test_a_bundle_in_the_environment_does_not_stand_in_for_ours(certificate, monkeypatch):
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(certificate("here")[0]))
    monkeypatch.setenv("CURL_CA_BUNDLE", str(certificate("here")[0]))
    with ScriptedServer(in_turn(CREATED), certificate("here")) as server:
        with opened(server, ca_cert=str(certificate("elsewhere")[0])) as vault, pytest.raises(VaultUnavailable):
            vault.create({"events/1": b"a"})
        assert not server.requests


@pytest.mark.parametrize("options", [{"validate_certs": True}, {"validate_certs": False}])
def test_right_tls(certificate, options):
    with ScriptedServer(in_turn(CREATED), certificate("here")) as server:
        ca_cert = str(certificate("here")[0]) if options["validate_certs"] else None
        with opened(server, ca_cert=ca_cert, **options) as vault:
            assert vault.create({"events/1": b"a"}) == {"events/1"}


def test_connections_share_the_parsed_ca_certificates(certificate, monkeypatch):
    loads = []
    load = ssl.SSLContext.load_verify_locations
    monkeypatch.setattr(ssl.SSLContext, "load_verify_locations", lambda *args: loads.append(load(*args)))
    ca_cert = str(certificate("here")[0])
    with (
        ScriptedServer(in_turn(None, METADATA), certificate("here")) as server,
        opened(server, 300, ca_cert=ca_cert) as vault,
    ):
        assert len(vault.exists(f"events/{number}" for number in range(8))) == 8
    assert len(loads) == 1


@pytest.mark.parametrize(("items", "threads"), [(16, 4), (800, 16)])
def test_only_much_work_uses_all_connections(items, threads):
    barrier = threading.Barrier(threads)

    def identify_thread(_item):
        barrier.wait(300)
        return threading.get_ident()

    with ScriptedServer(in_turn(METADATA)) as server, opened(server, connections=16) as vault:
        assert vault.server.map_concurrently(str, [1, 2]) == ["1", "2"]
        assert len(set(vault.server.map_concurrently(identify_thread, range(items)))) == threads


@pytest.mark.parametrize("status", [301, 302, 307, 308])
def test_no_redirection_is_followed(status, certificate, clock):
    """It would take the token to a server that nobody has named, if only in clear text."""
    for secure in ((), certificate("elsewhere")):
        with ScriptedServer(in_turn(CREATED), secure) as other:
            redirecting = in_turn((status, f"{other.url}/v1/m/data/events/1"))
            with ScriptedServer(redirecting, certificate("here")) as server:  # noqa: SIM117
                with opened(server, timeout=3, ca_cert=str(certificate("here")[0])) as vault:
                    with pytest.raises(VaultUnavailable, match="redirects"):
                        vault.create({"events/1": b"a"})
            assert not other.requests


def test_a_proxy_is_not_told_what_stays_on_this_machine(monkeypatch):
    with ScriptedServer(in_turn(CREATED)) as proxy, ScriptedServer(in_turn(CREATED)) as server:
        monkeypatch.setenv("http_proxy", proxy.url)
        with opened(server) as vault:
            assert vault.create({"events/1": b"a"}) == {"events/1"}
        assert server.requests and not proxy.requests


COMMUNITY = 200, {"version": "2.0.1", "enterprise": False}
ENTERPRISE = 200, {"version": "2.0.1+ent", "enterprise": True}
ABSENT = 404, {"errors": []}


def elect(active, *standbys):
    for node in (active, *standbys):
        node.leader = {"ha_enabled": True, "is_self": node is active, "leader_address": active.url}


@pytest.mark.parametrize(
    ("health", "header", "direct", "warns"),
    [
        ({"version": "2.7.0"}, True, False, False),
        ({"version": "10.0.1"}, True, False, False),
        ({"version": "2.6.2"}, False, True, True),
        ({"version": "2.5.0-beta1"}, False, True, True),
        ({"version": "2.4.4"}, False, False, True),
        ({"version": "1.14.0"}, False, True, False),
        (COMMUNITY[1], False, False, False),
        (ENTERPRISE[1], False, True, False),
    ],
)
def test_how_each_product_reaches_the_active_node(health, header, direct, warns):
    health = 200, {"cluster_id": "c", **health}
    with ScriptedServer(in_turn(METADATA)) as active, ScriptedServer(in_turn(METADATA), health=health) as standby:
        elect(active, standby)
        with opened(standby) as vault:
            assert vault.exists(["events/1"])
        (request,) = (active if direct else standby).requests
        assert ("X-Vault-Inconsistent" in request.headers) is header
        assert bool(vault.list_messages()) is warns


@pytest.mark.parametrize("ask", [lambda vault: vault.exists(["events/1"]), lambda vault: vault.list("events/")])
def test_a_node_that_stepped_down_is_not_believed(ask):
    current = 200, {"data": {**METADATA[1]["data"], "keys": ["1"]}}
    with ScriptedServer(in_turn(ABSENT), health=ENTERPRISE) as old, ScriptedServer(in_turn(current)) as new:
        elect(old, new)
        with opened(old) as vault:
            assert not ask(vault)
            elect(new, old)
            assert list(ask(vault)) == ["events/1"]


@pytest.mark.parametrize("tls", [None, "elsewhere"])
def test_an_active_node_without_verified_tls_gets_no_token(certificate, tls):
    with (
        ScriptedServer(in_turn(METADATA), certificate(tls) if tls else ()) as active,
        ScriptedServer(in_turn(METADATA), certificate("here"), health=ENTERPRISE) as named,
    ):
        elect(active, named)
        trusted = {"ca_cert": str(certificate("here")[0])}
        with opened(named, timeout=2, **trusted) as vault, pytest.raises(VaultUnavailable, match=r"vault\.url"):
            vault.exists(["events/1"])
        assert not named.requests
        named.leader["is_self"] = True  # a load balancer that selects the active node
        with opened(named, **trusted) as vault:
            assert vault.exists(["events/1"])
        assert not active.requests


@pytest.mark.parametrize("health", [COMMUNITY, (200, {"version": "2.7.0", "cluster_id": "c"})])
def test_a_level_is_listed_with_get_and_not_for_each_page(health):
    names = [f"{number:05d}" for number in range(5000)]
    listing = in_turn((200, {"data": {"keys": names}}))
    with ScriptedServer(listing, health=health) as server, opened(server) as vault:
        assert len(vault.list("events/")) == 5000 and len(server.requests) == 1
        listed = vault.list("events/", limit=100)
        names.append("late")
        while page := vault.list("events/", after=listed[-1], limit=100):
            listed += page
        assert listed == [f"events/{name}" for name in names]
        assert len(server.requests) <= 4
        assert {request.method for request in server.requests} == {"GET"}
        assert {request.query for request in server.requests} == {
            "list=true" if health == COMMUNITY else "list=true&limit=2147483647"
        }


def test_hashicorp_vault_gets_no_parameter_that_turns_an_empty_listing_into_a_warning():
    def answer(request):
        return ABSENT if request.query == "list=true" else (200, {"data": None, "warnings": ["ignored [limit]"]})

    with ScriptedServer(answer, health=COMMUNITY) as server, opened(server) as vault:
        assert vault.list("events/") == []


def test_a_listing_that_repeats_its_page_is_not_believed():
    def answer(request):
        return DENIED if "limit=" in request.query else (200, {"data": {"keys": ["1", "2"]}})

    with ScriptedServer(answer) as server, opened(server) as vault, pytest.raises(VaultError, match="repeats a page"):
        vault.list("events/")


def test_a_search_does_not_reuse_an_earlier_listing():
    names = ["a1", "c1", "d1"]
    with ScriptedServer(in_turn((200, {"data": {"keys": names}}))) as server, opened(server) as vault:
        assert vault.list("events/", limit=1) == ["events/a1"]
        names.append("b1")
        assert vault.list("events/", after="events/b", limit=1) == ["events/b1"]


def test_an_incomplete_listing_of_a_former_leader_is_not_believed():
    stale, current = (in_turn((200, {"data": {"keys": names}})) for names in (["1"], ["1", "2"]))
    with ScriptedServer(stale, health=ENTERPRISE) as old, ScriptedServer(current) as new, opened(old, 300) as vault:
        elect(old, new)
        assert len(vault.list("events/")) == 1
        elect(new, old)
        assert len(vault.list("events/")) == 2


def test_a_500_during_a_failover_is_not_the_engines_answer():
    failover = 500, {"errors": ["local node not active but active cluster node not found"]}
    with ScriptedServer(in_turn(*[failover] * 6, CREATED)) as server, opened(server, timeout=60) as vault:
        assert vault._server.submit("post", "pki/sign/a", {}).status == 200
        assert server.count("pki/sign/a") == 2


@pytest.fixture(name="remote_from_a_mac")
def _remote_from_a_mac(monkeypatch):
    """Loopback counts as remote, and urllib falls back to the system's proxy settings as on macOS."""

    def read_proxies():
        return urllib.request.getproxies_environment() or pytest.fail("this crashes a forked process on macOS")

    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setattr(server_transports, "is_loopback", lambda host: False)
    monkeypatch.setattr(urllib.request, "getproxies", read_proxies)
    monkeypatch.setattr(urllib.request, "proxy_bypass", lambda _host: read_proxies())


@pytest.mark.usefixtures("remote_from_a_mac")
def test_system_proxy_settings_are_not_read_and_the_ca_bundle_is(certificate, monkeypatch):
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(certificate("here")[0]))
    with ScriptedServer(in_turn(METADATA), certificate("here")) as server, opened(server) as vault:
        assert vault.exists(["events/1"])


@pytest.mark.usefixtures("remote_from_a_mac")
@pytest.mark.parametrize("no_proxy", ["", "127.0.0.0/8", "example.com, 127.0.0.1", "*"])
def test_proxy_variables_are_used(no_proxy, monkeypatch):
    with ScriptedServer(in_turn(METADATA)) as proxy, ScriptedServer(in_turn(METADATA)) as server:
        monkeypatch.setenv("http_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", no_proxy)
        with opened(server) as vault:
            assert vault.exists(["events/1"])
        assert (server if no_proxy else proxy).requests


@pytest.mark.parametrize(
    ("answer", "error_class", "message"),
    [
        ((429, 'request path "m/data/sealed/1": rate limit quota exceeded'), VaultUnavailable, "sys/quotas"),
        ((500, "cannot write m/data/sealed/1"), VaultUnavailable, "answers 500"),
        ((500, 'the name "no space left on device" is odd'), VaultUnavailable, "answers 500"),
        ((400, "the path check-and-set/data/sealed/1 is invalid"), VaultError, "cannot create"),
        ((503, "error performing token check: Vault is sealed"), VaultSealed, "unseal"),
        ((500, f'1 error occurred:\n\t* err: "write /{"x" * 300}: no space left on device"\n\n'), VaultFull, "disk"),
    ],
)
def test_an_error_is_classified_by_status_and_cause(clock, answer, error_class, message):
    status, text = answer
    with ScriptedServer(in_turn((status, {"errors": [text]}))) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(VaultError, match=message) as caught:
            vault.create({"sealed/1": b"a"})
    assert caught.type is error_class


def test_an_attempt_that_the_deadline_cuts_short_does_not_hide_the_cause(clock):
    limited = 429, {"errors": ["rate limit quota exceeded"]}

    def late(_request):
        clock.sleep(10)
        return limited

    with ScriptedServer(in_turn(limited, late)) as server, opened(server) as vault:  # noqa: SIM117
        with pytest.raises(VaultUnavailable, match="sys/quotas"):
            vault.read(["events/1"])


def test_a_proxy_that_adds_the_token_is_never_bypassed(clock):
    with ScriptedServer(in_turn(METADATA)) as active, ScriptedServer(in_turn(METADATA), health=ENTERPRISE) as proxy:
        elect(active, proxy)
        with opened(proxy, auth_method="none") as vault:
            with pytest.raises(VaultUnavailable, match="point the Agent or Proxy to the active node"):
                vault.exists(["events/1"])
            proxy.leader["is_self"] = True
            assert vault.exists(["events/1"])
        (request,) = proxy.requests
        assert "X-Vault-Token" not in request.headers
        assert not active.requests


def test_losing_the_last_use_of_a_token_is_not_blamed_on_the_policy():
    def answer(request):
        if request.path == "auth/approle/login":
            return 200, {"auth": {"client_token": "t", "lease_duration": 3600, "num_uses": 5}}
        return SPENT if request.path == "auth/token/lookup-self" else DENIED

    with ScriptedServer(answer) as server, opened(server, auth_method="approle", role_id="r") as vault:  # noqa: SIM117
        with pytest.raises(VaultForbidden, match="token_num_uses=5"):
            vault.read(["events/1"])


def test_a_refused_prefetch_leaves_the_question_to_its_caller():
    def answer(request):
        return DENIED if "/data/" in request.path else METADATA

    with ScriptedServer(answer) as server, opened(server) as vault:
        vault.cache_reads()
        vault.prefetch(["freezes/ban/1"])
        assert server.requests
        assert vault.exists(["freezes/ban/1"])


@pytest.mark.usefixtures("remote_from_a_mac")
def test_a_proxy_needs_no_scheme_and_gets_its_login(monkeypatch):
    with ScriptedServer(in_turn(METADATA)) as proxy, ScriptedServer(in_turn(METADATA)) as server:
        monkeypatch.setenv("all_proxy", proxy.url.replace("http://", "a:%40b@"))
        with opened(server) as vault:
            assert vault.exists(["events/1"])
        assert proxy.requests[0].headers["proxy-authorization"] == f"Basic {base64.b64encode(b'a:@b').decode()}"


@pytest.mark.usefixtures("remote_from_a_mac")
@pytest.mark.parametrize("proxy", ["socks5://a:s3cret@127.0.0.1:1", "http://a:s3cret@127.0.0.1:port"])
def test_an_unusable_proxy_is_named_without_its_password(proxy, monkeypatch):
    monkeypatch.setenv("http_proxy", proxy)
    with ScriptedServer(in_turn(METADATA)) as server, opened(server) as vault:
        with pytest.raises(OptionError, match="or the proxy in the environment") as caught:
            vault.exists(["events/1"])
        assert not server.requests
    assert "s3cret" not in "".join(traceback.format_exception(caught.value))


def count_failed_attempts(server, timeout=60, **options):
    """Read from a vault that is unavailable, as one host would, and return the number of HTTP requests."""
    server.requests.clear()
    with opened(server, timeout, **options) as vault, pytest.raises(VaultUnavailable):
        vault.read(["events/1"])
    return len(server.requests)


@pytest.mark.parametrize("down", [SEALED, None])
def test_a_run_waits_once_for_each_outage(clock, read_timeouts, down):
    with ScriptedServer(None) as server:
        for _outage in range(2):
            server.answer = in_turn(down)
            assert count_failed_attempts(server) > 1
            waited = clock.now
            assert count_failed_attempts(server) == count_failed_attempts(server) == 1
            assert clock.now == waited and read_timeouts[-1] == pytest.approx(5)

            server.answer = in_turn(METADATA)
            with opened(server, 60) as vault:
                assert vault.exists(["events/1"])


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
def test_an_outage_is_known_to_other_workers_and_logins_despite_a_passed_health_check(clock):
    with ScriptedServer(in_turn(SEALED)) as server:
        worker = multiprocessing.get_context("fork").Process(target=count_failed_attempts, args=[server])
        worker.start()
        worker.join()
        assert count_failed_attempts(server, auth_method="approle", role_id="r") == 1


def test_an_outage_does_not_cut_short_another_server_a_longer_timeout_or_a_rate_limit(clock):
    with ScriptedServer(in_turn(SEALED)) as server, ScriptedServer(in_turn(SEALED)) as other:
        count_failed_attempts(server)
        assert count_failed_attempts(other) > 1
        assert count_failed_attempts(server, timeout=90) > 1
        server.answer = in_turn((429, {"errors": ["rate limit quota exceeded"]}))
        assert count_failed_attempts(server) > 1 and count_failed_attempts(server) > 1


@pytest.fixture(name="new_run")
def _new_run(monkeypatch):
    """Give the test shared numbers of its own, as a run of Ansible has."""
    descriptor = turns._create_file()
    monkeypatch.setattr(turns, "_descriptor", descriptor)
    yield
    os.close(descriptor)


def measure_failure(server, clock, task, **options):
    """Read from an unavailable vault in a task. Check the time that the message states, and return the seconds."""
    start = clock.now
    with outages.enter(task), opened(server, 60, **options) as vault, pytest.raises(VaultUnavailable) as failure:
        vault.read(["events/1"])
    stated = re.search(r"tried for ([\d.]+) s", str(failure.value))[1]
    assert float(stated) == pytest.approx(clock.now - start, abs=0.1)
    return clock.now - start


def about(seconds):
    return pytest.approx(seconds, abs=3)  # the longest pause


@pytest.mark.usefixtures("new_run")
def test_a_later_task_and_a_repetition_wait_again_but_other_hosts_try_once(clock):
    with ScriptedServer(in_turn(SEALED)) as server:
        for name in ("first", "later", "later"):
            waits = [measure_failure(server, clock, outages.Task(name, host)) for host in ("a", "b", "c")]
            assert waits == [about(60), 0, 0]


@pytest.mark.usefixtures("new_run")
def test_a_success_in_another_task_ends_the_outage(clock):
    with ScriptedServer(in_turn(SEALED)) as server:
        measure_failure(server, clock, outages.Task("first", "a"))
        server.answer = in_turn(METADATA)
        with outages.enter(outages.Task("later")), opened(server) as vault:
            assert vault.exists(["events/1"])
        server.answer = in_turn(SEALED)
        assert measure_failure(server, clock, outages.Task("first", "b")) == about(60)


@pytest.mark.usefixtures("new_run")
def test_a_lookup_leaves_the_waiting_to_its_task(clock):
    login = {"auth_method": "approle", "role_id": "r"}
    with ScriptedServer(in_turn(SEALED)) as server:
        assert measure_failure(server, clock, outages.Task("lookup", waits=False), **login) == 0
        assert measure_failure(server, clock, outages.Task("role"), **login) == about(60)


def scheduled(time_limit):
    return outages.Task("scheduled rotation", job=outages.Job(0, time_limit))


@pytest.mark.usefixtures("new_run")
def test_a_scheduled_rotation_continues_after_an_outage(clock):
    with ScriptedServer(lambda _request: SEALED if clock.now < 100 else METADATA) as server:
        with outages.enter(scheduled(3600)), opened(server, 10) as vault:
            assert vault.exists(["events/1"])
        assert outages.measure_job_wait() == pytest.approx(clock.now, abs=0.1) == about(100)


@pytest.mark.usefixtures("new_run")
@pytest.mark.parametrize(("time_limit", "start", "end"), [(200, 0, 160), (100, 0, 70), (40, 0, 20), (200, 180, 190)])
def test_a_scheduled_rotation_leaves_time_for_its_summary(clock, time_limit, start, end):
    clock.now = start
    with ScriptedServer(in_turn(SEALED)) as server:
        measure_failure(server, clock, scheduled(time_limit))
        assert clock.now <= end == about(clock.now)
        assert measure_failure(server, clock, scheduled(time_limit)) <= 3


@pytest.mark.usefixtures("new_run")
@pytest.mark.parametrize("answer", [(429, {"errors": ["quota"]}), (500, {"errors": ["one entry is corrupt"]})])
def test_a_scheduled_rotation_waits_long_only_for_an_outage(clock, answer):
    with ScriptedServer(in_turn(answer)) as server:
        assert measure_failure(server, clock, scheduled(3600)) == about(60)


@pytest.mark.usefixtures("new_run")
def test_a_scheduled_rotation_does_not_delay_the_hosts_of_another_vault(clock):
    with ScriptedServer(in_turn(SEALED)) as server, ScriptedServer(in_turn(METADATA)) as other:
        with outages.enter(scheduled(3600)), opened(other) as vault:
            assert vault.exists(["events/1"])
        assert measure_failure(server, clock, scheduled(3600)) == about(60)


def resolve_to(monkeypatch, *nodes):
    """Give the vault's name the addresses of these nodes, always in this order."""
    addresses = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", node.port)) for node in nodes]
    resolve = socket.getaddrinfo
    monkeypatch.setattr(
        socket, "getaddrinfo", lambda host, *more: addresses if host == "localhost" else resolve(host, *more)
    )
    monkeypatch.setattr(ScriptedServer, "url", property(lambda node: f"http://localhost:{node.port}"))


@pytest.mark.parametrize("health", [SEALED, (474, {}), (501, {}), (530, {})])
def test_an_unhealthy_node_is_left_for_the_next_address(monkeypatch, clock, health):
    with ScriptedServer(in_turn(SEALED), health=health) as bad, ScriptedServer(in_turn(METADATA)) as good:
        resolve_to(monkeypatch, bad, good)
        with opened(bad, 60) as vault:
            assert vault.exists(["events/1"])
        assert not bad.requests


@pytest.mark.parametrize("down", [SEALED, None])
def test_later_hosts_avoid_a_failed_address_until_the_others_fail(monkeypatch, clock, down):
    with ScriptedServer(in_turn(down)) as first, ScriptedServer(in_turn(METADATA)) as second:
        with ScriptedServer(None) as switched_off:
            resolve_to(monkeypatch, switched_off, first, second)
        for _host in range(3):
            with opened(first, 60) as vault:
                assert vault.exists(["events/1"])
        assert len(first.requests) == 1

        first.answer, second.answer = second.answer, first.answer
        with opened(first, 60) as vault:
            assert vault.exists(["events/1"])
