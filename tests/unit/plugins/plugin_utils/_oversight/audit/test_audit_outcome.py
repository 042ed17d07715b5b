# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the outcome has beside findings: proposed repairs."""

from __future__ import annotations

from auditing import gathered_facts as made


def test_repairs_only_narrow_modes_and_name_owners(audit):
    host = made.Host()
    host.key("/a", mode="0664", owner="app", group="app")
    host.key("/b", mode="0640")
    host.key("/c", mode="0600", owner="nobody")
    host.key("pkcs11:token=x;object=y", mode=None, owner=None, group=None)
    items = {"web1": [{"key": "/b", "mode": "0640", "request": {}}, {"key": "/c", "owner": "app", "request": {}}]}
    rows = audit({"web1": host}, declared=items)["audit"]["repairs"]
    assert [{name: row[name] for name in row if name != "key_id"} for row in rows["web1"]] == [
        {"key": "/a", "mode": "0600"},
        {"key": "/c", "owner": "app"},
    ]
