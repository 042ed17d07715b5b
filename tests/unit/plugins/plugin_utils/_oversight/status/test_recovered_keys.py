# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""On a vault server, a recovery's event shows that a missing key is back, until a run misses it again."""

from __future__ import annotations

from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import activity, certificate_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import observed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def test_only_a_later_recovery_to_the_same_host_and_location_counts(tmp_path):
    scene = story.create_scene(tmp_path, 2)
    host = scene.machine("mail1")
    key = str(host.folder / "mail.key")
    key_id = scene.generate(host)
    scene.archive(host)
    request_id = scene.ask(host, [], keys=[{"key_id": key_id, "key": key}])

    def miss_keys(keys):
        for location in (key, "/other.key"):
            keys.setdefault(location, observed_keys.ObservedKey()).set_found(None)

    with open_vault({"path": str(scene.vault_path)}, False) as vault:
        vault.address = "openbao https://vault.example.com mount keyops"

        def log_recovery(host_name, outcome):
            facts = {"keys": [(key_id, "")], "detail": f"request {request_id}", "actor": "", "host": host_name}
            event_log.append(vault, action="recover", outcome=outcome, **facts)

        def list_recovered():
            report = certificate_states.read_report(vault, ["mail1"], activity.read_events(vault))
            return [row["key"] for row in report.rows if row["recovered"]]

        observed_keys.update(vault, "mail1", miss_keys)
        log_recovery("mail1", "refused")
        log_recovery("mail2", "success")
        assert list_recovered() == []

        log_recovery("mail1", "success")
        assert list_recovered() == [key]

        observed_keys.update(vault, "mail1", miss_keys)
        assert list_recovered() == []
