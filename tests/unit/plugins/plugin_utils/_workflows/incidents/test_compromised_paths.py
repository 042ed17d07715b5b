# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The path of a key bans nothing, and the remedy in its error does."""

from __future__ import annotations

from guarded.bench import Bench


def test_a_path_is_refused_in_favour_of_the_certificate(tmp_path):
    bench = Bench(tmp_path)
    bench.create_vault()
    key = bench.host.folder / "www.key"
    item = {"key": str(key), "purpose": "tls_server", "names": ["www.example.com"], "algorithm": "ec-p256"}
    provisioned = bench.succeed("provision", keys=[item], issuer="self_signed", key_owner="owner")

    refused = bench.run("key_compromise", {"key_ids": [str(key)], "reason": "stolen"})
    assert refused["error_class"] == "OptionError"
    assert "set keyops_compromised_certificate" in refused["msg"]

    banned = bench.succeed("key_compromise", certificate=str(key.with_suffix(".pem")), reason="stolen")
    assert banned["changed"]
    assert banned["key_ids"] == [provisioned["generated"]["results"][0]["key_id"]]
