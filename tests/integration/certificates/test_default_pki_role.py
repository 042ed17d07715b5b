# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A default key and a default role of a real PKI engine."""

from __future__ import annotations

import re

import pytest
import requests
from guarded.bench import Bench
from issuers.new_fleet import verifies
from issuers.pki_server import start_pki_server

pytestmark = pytest.mark.full


def test_the_first_error_has_the_complete_remedy(tmp_path):
    bench = Bench(tmp_path)
    paths = {"key": f"{bench.host.folder}/www.key", "certificate": f"{bench.host.folder}/www.pem"}
    item = {**paths, "purpose": "tls_server", "names": ["www.example.com"]}
    with start_pki_server(tmp_path / "pki") as server:
        server.write("pki/roles/web", allowed_domains="example.com", allow_subdomains=True, ttl="720h")
        options = {"keys": [item], "issuer": {"pki": server.settings}, "key_owner": "owner"}
        refused = bench.run("provision", options)
        assert refused["error_class"] == "IssuerRefused"
        path, *settings = re.search("'bao patch (.*?)'", refused["msg"])[1].split()

        vault = server.settings["vault"]
        requests.patch(
            f"{vault['url']}/v1/{path}",
            json=dict(setting.split("=") for setting in settings),
            headers={"X-Vault-Token": vault["token"], "Content-Type": "application/merge-patch+json"},
            verify=vault["ca_cert"],
            timeout=60,
        ).raise_for_status()
        bench.succeed("provision", **options)
        assert verifies(item, {"certificate": server.root})
