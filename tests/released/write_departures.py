# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes a host with the keys of alice, who has left, and of bob, who has not."""

from __future__ import annotations

from recording import Fleet


def main() -> None:
    fleet = Fleet("departure")
    host = fleet.add_host("desk1")
    fleet.add_key(host, "alice-mail", "key_agreement", key_owner="alice@example.com")
    fleet.add_key(host, "alice-signing", "signature", key_owner="alice@example.com")
    fleet.add_key(host, "bob-signing", "signature", key_owner="bob@example.com")
    fleet.play("provision")
    fleet.play("compromise", keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    fleet.finish()


if __name__ == "__main__":
    main()
