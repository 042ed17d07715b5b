# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""ACME on SSH hosts with nginx and pebble, with real HTTP-01 validation and rejected nonces."""

from __future__ import annotations

import json
import re
import time
from pathlib import Path

import pytest
from issuers.pebble import start_pebble
from plays.web_fleet import WEBROOT, describe_key, start_web_fleet

pytestmark = pytest.mark.full


HOSTS = {"host1": "www.example.com", "host2": "shop.example.com"}


def write_revocation(folder: Path, issuer: dict, by_reason: dict[str, list[str]]) -> Path:
    """A play that revokes, and prints the states."""
    items = [{"issuer": issuer, "certificates": pems, "reason": reason} for reason, pems in by_reason.items()]
    tasks = [
        {"ansible.builtin.include_role": {"name": "keyops.lifecycle.certify", "tasks_from": "revoke.yml"}},
        {"ansible.builtin.debug": {"msg": "ROWS {{ __keyops_revoked | map(attribute='state') | join(' ') }}"}},
    ]
    play = {"hosts": "localhost", "gather_facts": False, "vars": {"__keyops_revocations": items}, "tasks": tasks}
    (folder / "revoke.json").write_text(json.dumps([play]))
    return folder / "revoke.json"


def list_changes(printed: str) -> list[int]:
    return [int(number) for number in re.findall(r"^\w+ +: ok=.* changed=(\d+)", printed, re.MULTILINE)]


def test_issue_repeat_rotate_revoke(tmp_path: Path) -> None:
    with start_pebble(tmp_path / "pebble") as pebble, start_web_fleet("acme", len(HOSTS), tmp_path) as fleet:
        issuer = {"acme": {**pebble.settings, "webroot": WEBROOT}}
        keys = {host: {"keyops_keys": [describe_key(name)]} for host, name in HOSTS.items()}
        fleet.write_inventory({"keyops_issuer": issuer, "keyops_strict": True}, keys)
        for host, name in HOSTS.items():
            pebble.add_name(name, fleet.addresses[host])

        printed = fleet.play("keyops.lifecycle.provision", "-vvvv")
        account_key = Path(pebble.settings["account_key"]).read_text().splitlines()[2]
        assert pebble.settings["eab_hmac_key"] not in printed and account_key not in printed
        for host in HOSTS:
            fleet.enable_tls(host)
            assert re.search(
                r'GET /.well-known/acme-challenge/\S+ \S+" 200', fleet.shell(host, "cat /var/log/nginx/a*")
            )
        first = [fleet.await_served(host, name, pebble.root) for host, name in HOSTS.items()]
        assert pebble.count_orders() == 2

        assert set(list_changes(fleet.play("keyops.lifecycle.provision", "keyops.lifecycle.rotate"))) == {0}
        assert pebble.count_orders() == 2

        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        fleet.play("keyops.lifecycle.rotate", "-e", f"keyops_rotate_before={now}")
        second = [fleet.await_served(host, name, pebble.root) for host, name in HOSTS.items()]
        assert pebble.count_orders() == 4 and not set(first) & set(second)
        assert [fleet.shell(host, f"ls -A {WEBROOT}/.well-known/acme-challenge") for host in HOSTS] == ["", ""]

        play = write_revocation(tmp_path, issuer, {"keyCompromise": first[:1], "cessationOfOperation": first[1:]})
        printed = fleet.play(play, play)
        assert printed.count("ROWS revoked revoked") == 2
        assert list_changes(printed) == [1, 1], "the recap adds up, so the second play changed nothing"
        assert [pebble.read_revocation(pem) for pem in first + second] == [1, 5, None, None]
