# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each host collects its replies from the hosts that have asked its CAs."""

from ansible_collections.keyops.lifecycle.plugins.filter.ca_batches import ca_batches


def test_a_failed_leader_costs_only_the_certificates_of_its_batch() -> None:
    rows = [{"key": f"/{ca}.key", "certificate": f"/{ca}.pem", "request": f"CSR {ca}", "batch": ca} for ca in "ab"]
    hostvars = {
        "failed": {"__keyops_at_cas": rows[:1], "__keyops_batch_replies": {}},
        "web": {"__keyops_at_cas": rows, "__keyops_batch_replies": {"CSR b": {"issued": "certificate b"}}},
    }
    submitted = ca_batches(["failed", "web"], hostvars, "web")

    missing, issued = ca_batches(["web"], hostvars, "web", submitted, rows)

    assert not missing["is_issued"]
    assert missing["reply"]["error_class"] == "HostError"
    assert missing["reply"]["error"].startswith("failed was to submit")
    assert issued == {"key": "/b.key", "certificate": "/b.pem", "reply": {"issued": "certificate b"}, "is_issued": True}
