# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``keyops_renew_before`` renews each older certificate once, keeps its key, and names what it leaves."""

from __future__ import annotations

import re
from collections.abc import Iterator

from simulation.checks.transition import Transition, require


def check_requested_renewals(step: Transition) -> Iterator[str]:
    """Compare each certificate with the one that was installed at the requested time."""
    time = step.run.variables.get("keyops_renew_before")
    if time not in step.ledger.files_at_renewal or step.run.check_mode or step.is_mistyped:
        return
    for host in step.list_hosts():
        for name, item in host.list_present_items().items():
            if not host.is_out_of_service and item.get("certificate") in step.before.files:
                yield from _check_item(step, item, time, f"{name} on {host.name}")


def _check_item(step: Transition, item: dict, time: str, subject: str) -> Iterator[str]:
    path = item["certificate"]
    old = step.ledger.files_at_renewal[time].get(path)
    is_changed = step.after.files.get(path) != step.before.files[path]
    plan = f"{re.escape(item['key'])} is to be [a-z ]+: its certificate was installed before {time}(?!;)"
    is_only_reason = re.search(plan, step.outcome.screen) is not None
    key = step.before.find_key(item["key"])

    if is_changed and is_only_reason and step.before.find_key(f"{item['key']}.next") is None:
        require(step.before.files[path] == old, "renew now: renewed twice", subject)
        is_key_kept = step.after.find_key(item["key"]) is key or "replaced by its successor" in step.outcome.screen
        require(is_key_kept, "renew now: key replaced", subject)
        require(not (key and key.is_ca), "renew now: CA renewed unasked", subject)
        yield "renew now: a certificate is renewed once, with its key"
    elif step.outcome.succeeded and step.after.files.get(path) == old:
        require(item["key"] in step.outcome.screen, "renew now: skipped in silence", subject)
        yield "renew now: a certificate that stays is named"
