# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A job's secret ID: killed at every answer of the server, limited, refused. A real server renews one in
tests/integration/openbao/test_openbao_privileges.py."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest
from rotation.job_place import ScheduledJob

from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._state.vault.scripted_server import (
    Request,
    ScriptedServer,
)

DAY = 86400
ENDS_SOON = 77


class Issuer:
    """An AppRole whose IDs are ``first``, ``second``, ...; ``life`` is what it says of each."""

    def __init__(self, left: float = 10 * DAY, **life: object) -> None:
        self.known, self.issued = ["first"], 0
        ends = time.strftime("%Y-%m-%dT%H:%M:%S.000000000Z", time.gmtime(time.time() + left))
        self.life = {"expiration_time": ends, "secret_id_ttl": 32 * DAY, "secret_id_num_uses": 0, **life}

    def __call__(self, request: Request) -> tuple[int, dict]:
        """The server's answer."""
        if request.path == "auth/approle/login":
            if request.body["secret_id"] not in self.known:
                return 400, {"errors": ["invalid role or secret ID"]}
            return 200, {"auth": {"client_token": "t", "metadata": {"role_name": "archiver"}}}
        assert request.headers["X-Vault-Token"] == "t"
        if request.path == "auth/approle/role/archiver/secret-id/lookup":
            return 200, {"data": self.life}
        if request.path == "auth/approle/role/archiver/secret-id":
            self.known.append(f"issued{len(self.known)}")
            return 200, {"data": {"secret_id": self.known[-1], "secret_id_ttl": 90 * DAY}}
        assert request.path == "auth/token/revoke-self"
        return 204, {}


def placed(folder: Path, server: ScriptedServer) -> ScheduledJob:
    return ScheduledJob(folder, BAO_ADDR=server.url, BAO_ROLE_ID="role", BAO_SECRET_ID="first")


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("number", range(1, 8))
def test_killed_anywhere_it_has_an_id_that_works(tmp_path: Path, number: int) -> None:
    """At each of the six answers of the server, and at none."""
    issuer = Issuer()
    running: list = []

    def killing(request: Request) -> tuple[int, dict] | None:
        answer = issuer(request)
        if running and len(server.requests) == number:
            running[0].kill()
            running[0].wait()
            return None
        return answer

    with ScriptedServer(killing) as server:
        place = placed(tmp_path, server)
        running.append(place.start())
        running[0].communicate(timeout=30)
        assert (running.pop().returncode == 0) == (number == 7)
        assert place.run()[0] == 0 and place.read("used") in issuer.known
        assert place.run()[0] == 0 and place.read("used") == issuer.known[-1] != "first"
        assert "BAO_SECRET_ID=first" in place.read("job.env")


@pytest.mark.parametrize(
    "limit", [{"secret_id_num_uses": 9}, {"cidr_list": ["192.0.2.1/32"]}, {"metadata": {"a": "b"}}]
)
def test_an_id_with_limits_of_its_own_is_left_alone(tmp_path: Path, limit: dict) -> None:
    issuer = Issuer(**limit)
    with ScriptedServer(issuer) as server:
        place = placed(tmp_path, server)
        assert place.run()[0] == 0 and issuer.known == ["first"]
        asked = len(server.requests)
        assert place.run()[0] == 0 and len(server.requests) == asked, "a login may be one of a number of uses"


def test_one_that_ends_soon_is_told_while_it_still_works(tmp_path: Path) -> None:
    with ScriptedServer(Issuer(left=5 * DAY, secret_id_num_uses=9)) as server:
        place = placed(tmp_path, server)
        assert place.run()[0] == ENDS_SOON
    assert place.read("told") == f"secret_id {ENDS_SOON}\n" and "put a new one into" in place.read("log/job/job.log")
    assert "keyops_job_secret_id_end_timestamp_seconds" in place.read("metrics/keyops_job.prom")


def test_a_new_one_in_the_file_wins_and_a_renewed_one_that_is_refused_is_forgotten(tmp_path: Path) -> None:
    issuer = Issuer()
    with ScriptedServer(issuer) as server:
        place = placed(tmp_path, server)
        used = [place.run() and place.read("used") for _run in range(2)]
        assert used == ["first", "issued1"]
        # The server was restored from a backup of before.
        issuer.known = ["first", "by hand"]
        kept = tmp_path / "state/job/secret_id.json"
        kept.write_text(json.dumps({**json.loads(kept.read_text()), "ask": 0}))
        used = [place.run() and place.read("used") for _run in range(2)]
        assert used == ["issued1", "first"]
        (tmp_path / "job.env").write_text(place.read("job.env").replace("first", "by hand"))
        assert place.run()[0] == 0 and place.read("used") == "by hand"


def test_a_server_that_is_away_fails_no_run(tmp_path: Path) -> None:
    with ScriptedServer(Issuer()) as server:
        place = placed(tmp_path, server)
    assert place.run()[0] == 0 and "the secret ID was not renewed: URLError" in place.read("log/job/job.log")


@pytest.mark.parametrize("address", ["http://vault.example.com:8200", "ftp://127.0.0.1", "nothing"])
def test_no_credential_goes_in_clear(tmp_path: Path, address: str) -> None:
    place = ScheduledJob(tmp_path, BAO_ADDR=address, BAO_ROLE_ID="role", BAO_SECRET_ID="first")
    assert place.run()[0] == 0 and "the secret ID was not renewed: ValueError" in place.read("log/job/job.log")


def test_a_login_that_reads_the_id_from_another_variable_gets_the_renewed_one(tmp_path: Path) -> None:
    with ScriptedServer(Issuer()) as server:
        job = ScheduledJob(tmp_path, BAO_ADDR=server.url, BAO_ROLE_ID="role", BAO_SECRET_ID="first", ARCHIVER="first")
        (tmp_path / "playbook").write_text(job.read("playbook").replace("$BAO_SECRET_ID", "$ARCHIVER"))
        assert [job.run()[0], job.run()[0]] == [0, 0]
    assert job.read("used") == "issued1"


def test_the_expiry_is_read_with_the_time_zone_of_the_server(tmp_path: Path) -> None:
    expiry = int(time.time()) + 20 * DAY
    local_expiry = time.strftime("%Y-%m-%dT%H:%M:%S.123456789-08:00", time.gmtime(expiry - 8 * 3600))
    with ScriptedServer(Issuer(expiration_time=local_expiry)) as server:
        assert placed(tmp_path, server).run()[0] == 0
    assert json.loads((tmp_path / "state/job/secret_id.json").read_text())["ends"] == expiry
