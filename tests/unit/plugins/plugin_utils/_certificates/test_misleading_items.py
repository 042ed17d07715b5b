# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Items that succeed without giving the user a working certificate are reported."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import host_side, story


@pytest.mark.parametrize(
    ("request_options", "count"),
    [
        ({"subject": "CN=www.example.com"}, 1),
        ({"subject": "CN=www.example.com", "extended_key_usage": ["clientAuth"]}, 0),
        ({"subject": "CN=www.example.com", "subject_alt_name": ["DNS:www.example.com"]}, 0),
        ({"subject": "CN=Anna Smith"}, 0),
    ],
)
def test_a_bare_host_name_is_reported_once(tmp_path: Path, reported: list, request_options: dict, count: int) -> None:
    host_side.openssl(
        *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=CA"),
        *("-days", "900", "-addext", "keyUsage=critical,keyCertSign,cRLSign"),
        *("-addext", "basicConstraints=critical,CA:true", "-keyout", tmp_path / "ca.key", "-out", tmp_path / "ca.pem"),
    )
    issuer = {"authority": {"key": f"{tmp_path}/ca.key", "certificate": f"{tmp_path}/ca.pem"}}
    host = story.Machine("web", tmp_path, tmp_path / "vault.db")
    keys = [{"key": f"{tmp_path}/www.key", "usage": "authentication", "request": request_options}]
    for _run in ("first", "idle"):
        host.run("provision", keys=keys, issuer=issuer, key_owner="web")
        assert sum("TLS clients reject" in message.cause for message in reported) == count
