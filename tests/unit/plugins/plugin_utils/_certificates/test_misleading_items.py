# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Items that succeed without giving the user a working certificate are reported."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story
from plays.summaries import summarize

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import declared_keys


def test_items_with_names_and_an_issuer_but_no_request_are_listed() -> None:
    keys = [
        {"key": "/k/a.key", "subject": "CN=a"},
        {"key": "/k/b.key", "subject": "CN=b", "issuer": False},
        {"key": "/k/c.key", "subject": "CN=c", "purpose": "tls_client"},
        {"key": "/k/d.key", "subject": "CN=d", "state": "absent"},
        {"key": "/k/e.key"},
    ]
    assert declared_keys.list_without_request(declared_keys.read(keys), {"tasks": "/t.yml"}) == ["/k/a.key"]
    assert not declared_keys.list_without_request(declared_keys.read(keys), {})


def test_the_summary_names_them_with_the_remedy() -> None:
    hostvars = {"web": {"keyops_provisioned": {"without_request": ["/k/a.key"]}}}
    summary = " ".join(summarize(hostvars, ["provision"]))
    assert "/k/a.key: NOT certified" in summary and "into request" in summary


@pytest.mark.parametrize(
    ("request_options", "count"),
    [
        ({"subject": "CN=www.example.com"}, 1),
        ({"subject": "CN=www.example.com", "extended_key_usage": ["clientAuth"]}, 0),
        ({"subject": "CN=www.example.com", "subject_alt_name": ["DNS:www.example.com"]}, 0),
        ({"subject": "CN=Anna Smith"}, 0),
    ],
)
def test_a_bare_host_name_is_reported_once(tmp_path: Path, request_options: dict, count: int) -> None:
    story.openssl(
        *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=CA"),
        *("-days", "900", "-addext", "keyUsage=critical,keyCertSign,cRLSign"),
        *("-addext", "basicConstraints=critical,CA:true", "-keyout", tmp_path / "ca.key", "-out", tmp_path / "ca.pem"),
    )
    issuer = {"authority": {"key": f"{tmp_path}/ca.key", "certificate": f"{tmp_path}/ca.pem"}}
    host = story.Machine("web", tmp_path, tmp_path / "vault.db")
    keys = [{"key": f"{tmp_path}/www.key", "usage": "authentication", "request": request_options}]
    for expected in (count, 0):
        warnings = host.run("provisioned_keys", keys=keys, issuer=issuer, key_owner="web").get("warnings", [])
        assert sum("TLS clients reject" in warning for warning in warnings) == expected
