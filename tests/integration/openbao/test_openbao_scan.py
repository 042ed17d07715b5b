# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A scan of a real OpenBao answers every question as the single requests do, also about objects that others damaged."""

from __future__ import annotations

import http.client
import secrets
from types import SimpleNamespace

import pytest
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import scan, server_connection

OBJECTS = [
    *(paths.event(number) for number in range(1, 8)),
    *(f"records/{key}/{number}" for key in "abc" for number in (1, 2)),
    *(f"shares/{agent}/{digest}" for agent in "ab" for digest in "12345"),
    *(f"sealed/{digest}" for digest in "123"),
    "signing/a",
    "signing/a/1",
    "signing/replaced/a",
    "signing/managed/h/a",
    "places/h/1",
]
QUESTIONS = [*OBJECTS, "records/z/1", "records/a/3", "sealed/9", "holds/a/1", paths.event(8)]
WITHOUT_SCANS = """
path "{mount}/config" {{ capabilities = ["read"] }}
path "{mount}/data/*" {{ capabilities = ["create", "read"] }}
path "{mount}/metadata/*" {{ capabilities = ["read", "list"] }}
"""
SCAN = 'path "{mount}/detailed-metadata/{prefix}*" {{ capabilities = ["list", "scan"] }}\n'


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("scan"), 1) as cluster:
        yield cluster


@pytest.fixture(name="site")
def _site(cluster, tmp_path, monkeypatch):
    """An engine with the objects, and a list of all requests that the client sends."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(scan, "_PAGE_SIZE", 3)
    mount = f"keyops-{secrets.token_hex(4)}"
    cluster.mount(mount)
    requests = []
    send = server_connection.Connection.send

    def record(connection, method, path, *more, **arguments):
        requests.append(path.removeprefix(f"{mount}/"))
        return send(connection, method, path, *more, **arguments)

    def open_with(token=cluster.root_token):
        options = {"backend": "openbao", "url": cluster.active().url, "mount": mount, "token": token}
        options |= {"ca_cert": str(cluster.ca_cert), "validate_certs": True, "auth_method": "token"}
        return open_vault({**options, "connections": 4, "timeout": 60})

    def change(method, path, data=None):
        cluster.root(method, f"{mount}/{path}", data)

    monkeypatch.setattr(server_connection.Connection, "send", record)
    with open_with() as vault:
        vault.create({path: path.encode() for path in OBJECTS})
    return SimpleNamespace(mount=mount, open=open_with, change=change, requests=requests)


def ask_everything(vault):
    answers = {"exists": vault.exists(QUESTIONS), "read": vault.read(QUESTIONS)}
    for prefix in (*(f"{name}/" for name in paths.PREFIXES), "records/a/", "records/z/", "signing/managed/"):
        first_page = vault.list(prefix, limit=2)
        rest = vault.list(prefix, after=first_page[-1], limit=100) if first_page else []
        answers[prefix] = (first_page + rest, list(vault.list_level(prefix)), vault.list_invalid_names(prefix))
    return answers


def ask_with_scan(site, *token):
    site.requests.clear()
    with site.open(*token) as vault, vault.scanning(stores_contents=True):
        return ask_everything(vault)


def ask_without_scan(site):
    with site.open() as vault:
        return ask_everything(vault)


def list_single_requests(site):
    return {path for path in site.requests if path.startswith(("data/", "metadata/"))}


def test_a_warm_cache_asks_only_for_ciphertext_the_next_event_and_the_names_of_locations(site):
    expected = ask_without_scan(site)

    assert ask_with_scan(site) == ask_with_scan(site) == expected
    ciphertext = {f"data/{path}" for path in OBJECTS if path.startswith(("sealed/", "shares/"))}
    next_event = {f"data/{paths.event(8)}", f"metadata/{paths.event(8)}"}
    assert list_single_requests(site) == {*ciphertext, *next_event, "metadata/places/", "metadata/places/h/"}


def test_damage_is_noticed_with_a_warm_cache(site):
    intact = ask_with_scan(site)
    for prefix in ("records/a/", "shares/a/", "sealed/"):
        site.change("DELETE", f"data/{prefix}1")
        site.change("POST", f"destroy/{prefix}2", {"versions": [1]})
    site.change("DELETE", f"metadata/{paths.event(7)}")
    site.change("POST", "data/records/b/1", {"data": {"content": "bmV3"}})
    site.change("POST", "data/records/b/2", {"data": {"content": "bmV3"}})
    site.change("DELETE", "data/records/b/2")
    site.change("DELETE", "metadata/records/c/1")  # as after a restore, the path gets another first version
    site.change("POST", "data/records/c/1", {"data": {"content": "bmV3"}})
    site.change("POST", "metadata/records/z/1", {"max_versions": 3})  # a name without any version
    for foreign in ("events/Note", "records/Old/1", "shares/A%20b/1", "signing/a/b/c/d/e/f", "sealed/a/1"):
        site.change("POST", f"data/{foreign}", {"data": {"password": "x"}})

    damaged = ask_with_scan(site)

    assert damaged == ask_without_scan(site) == ask_with_scan(site)
    assert damaged["read"]["records/b/1"] == damaged["read"]["records/c/1"] == b"new"
    assert len(intact["exists"] - damaged["exists"]) == 7


def test_a_policy_without_scans_costs_one_request(cluster, site):
    token = cluster.token(site.mount, WITHOUT_SCANS.format(mount=site.mount))

    answers = ask_with_scan(site, token)

    assert [path for path in site.requests if path.startswith("detailed-metadata/")] == ["detailed-metadata/events/"]
    assert answers == ask_without_scan(site)


def test_a_prefix_that_may_not_be_scanned_is_asked_as_usual(cluster, site):
    scans = [SCAN.format(mount=site.mount, prefix=prefix) for prefix in ("events/", "records/", "shares/")]
    refusal = f'path "{site.mount}/detailed-metadata/shares/b/*" {{ capabilities = ["deny"] }}'
    token = cluster.token(site.mount, "".join([WITHOUT_SCANS.format(mount=site.mount), *scans, refusal]))

    answers = ask_with_scan(site, token)

    assert "metadata/shares/a/1" in site.requests and "metadata/records/a/1" not in site.requests
    assert answers == ask_without_scan(site)


def test_a_reply_above_the_limit_is_no_outage(site, monkeypatch):
    monkeypatch.setattr(server_connection, "_MAX_RESPONSE_BYTES", 2_000)  # three objects fit, but not all records

    answers = ask_with_scan(site)

    assert "metadata/records/a/1" in site.requests and "metadata/sealed/1" not in site.requests
    assert answers == ask_without_scan(site)


def test_a_scan_that_the_server_drops_is_no_outage(site, monkeypatch):
    """OpenBao 2.7.2 panics and closes the connection if another run writes an object during a scan."""
    begin = http.client.HTTPResponse.begin

    def drop_the_scan_of_records(response):
        if site.requests[-1:] == ["detailed-metadata/records/"]:
            raise http.client.RemoteDisconnected("Remote end closed connection without response")
        begin(response)

    monkeypatch.setattr(http.client.HTTPResponse, "begin", drop_the_scan_of_records)

    answers = ask_with_scan(site)

    assert "metadata/records/a/1" in site.requests and "metadata/sealed/1" not in site.requests
    assert answers == ask_without_scan(site)


def test_a_task_sees_its_own_writes_and_no_scan_outside_the_block(site):
    with site.open() as vault:
        with vault.scanning(stores_contents=True):
            assert not vault.exists(["holds/a/1"])
            vault.create({"holds/a/1": b"hold"})
            assert vault.list("holds/") == ["holds/a/1"]
            site.change("DELETE", "data/sealed/1")
            assert vault.exists(["sealed/1"])
        assert not vault.exists(["sealed/1"])


def test_an_event_that_another_run_writes_after_the_scan_is_found(site):
    with site.open() as vault, vault.scanning(stores_contents=True):
        assert len(vault.list(paths.EVENTS)) == 7
        site.change("POST", f"data/{paths.event(8)}", {"data": {"content": "bmV3"}})

        assert vault.read([paths.event(8)]) == {paths.event(8): b"new"}


def test_what_an_object_refers_to_is_scanned_after_it(site):
    ask_with_scan(site)

    scanned = [path.split("/")[1] for path in site.requests if path.startswith("detailed-metadata/")]
    assert list(dict.fromkeys(scanned)) == list(reversed(paths.PREFIXES))


@pytest.mark.parametrize("limit", [1, 2, 4])
def test_a_policy_that_limits_pages_hides_no_name(cluster, site, limit):
    policy = WITHOUT_SCANS.format(mount=site.mount) + SCAN.format(mount=site.mount, prefix="")
    policy = policy.replace('["read", "list"]', f'["read", "list"]\npagination_limit = {limit}')
    policy = policy.replace('["list", "scan"]', f'["list", "scan"]\npagination_limit = {limit}')
    cluster.root("PUT", f"sys/policies/acl/{site.mount}", {"policy": policy})
    token = cluster.root("POST", "auth/token/create", {"policies": [site.mount]})["auth"]["client_token"]
    expected = ask_without_scan(site)

    with site.open(token) as vault:
        assert ask_everything(vault) == expected
    assert ask_with_scan(site, token) == expected


def test_an_overwritten_object_exists_and_is_not_intact(site):
    sealed = ["sealed/1", "sealed/2"]
    site.change("POST", "data/sealed/1", {"data": {"content": "b3RoZXI="}, "options": {"cas": 1}})

    with site.open() as vault:
        assert (vault.exists(sealed), vault.find_intact(sealed)) == (set(sealed), {"sealed/2"})
    with site.open() as vault, vault.scanning(stores_contents=True):
        assert (vault.exists(sealed), vault.find_intact(sealed)) == (set(sealed), {"sealed/2"})
