# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide how services are notified of new keys, and what follows from their state afterwards.

A notification has one or two rounds. In the second, the services are notified of the keys that were restored.

- A service that is running is reloaded or restarted, and must be running afterwards. So must one that an earlier
  notification has left down. Any other stopped service stays stopped.
- If a reload or restart fails, a service does not come back, or ``verify`` fails, the previous key and certificate are
  restored, but never a banned key or a revoked or expired certificate.
- An unknown service and a failure in the user's own tasks say nothing about the key. It stays, and remains pending.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import CertificateRefused, ServiceError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ErrorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_services import Previous, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.service_states import Observation, State
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


class Action(TypedDict):
    """The options of ``ansible.builtin.service`` for one service."""

    name: str
    state: str


class Notification(TypedDict):
    """The state of a notification, which each task of the role services passes to the next."""

    #: The keys of the present round.
    pending: list[Row]
    #: By key reference, the services that must be running after this round.
    expected: dict[str, list[str]]
    #: By service name, why the service manager cannot report its state.
    unknown: dict[str, str]
    #: The keys with which the services were observed, without a restore.
    confirmed: list[str]
    #: The keys whose previous version was restored.
    restored: list[str]
    #: The restored keys with which the services work again.
    recovered: list[str]
    errors: dict[str, ErrorRow]
    #: Whether a service has not come back.
    down: bool


@dataclass(frozen=True)
class Verdict:
    """The outcome of one key's notification, before ``verify``.

    Attributes:
        failures: What has failed; empty after a success.
        blames_key: A service may have rejected the key.
        is_down: A service is not running.
        is_stopped: All of the key's services were stopped beforehand.
        verifies: Whether ``verify`` applies.
    """

    failures: tuple[str, ...]
    blames_key: bool
    is_down: bool
    is_stopped: bool
    verifies: bool


def start(rows: list[Row]) -> Notification:
    """Return the state before the first round."""
    return Notification(
        pending=[row for row in rows if row["pending"]],
        expected={},
        unknown={},
        confirmed=[],
        restored=[],
        recovered=[],
        errors={row["key"]: row["error"] for row in rows if row["error"]},
        down=False,
    )


def list_services(rows: list[Row]) -> list[str]:
    """Return the distinct services of these keys."""
    names = []
    for row in rows:
        names += [*row["reload"], *row["restart"]]
    return list(dict.fromkeys(names))


def plan_actions(notification: Notification, before: Mapping[str, Observation]) -> list[Action]:
    """Return one action for each service that must be running afterwards."""
    expected = set()
    restarted = set()
    for row in notification["pending"]:
        expected.update(notification["expected"][row["key"]])
        restarted.update(row["restart"])

    actions = []
    for name in list_services(notification["pending"]):
        if name in expected and name not in notification["unknown"]:
            can_reload = before[name].state is State.RUNNING and name not in restarted
            actions.append(Action(name=name, state="reloaded" if can_reload else "restarted"))
    return actions


def evaluate(
    row: Row,
    notification: Notification,
    failures: Mapping[str, str],
    after: Mapping[str, Observation],
    task_failure: str | None,
) -> Verdict:
    """Return the outcome of one key's notification.

    Args:
        failures: By service name, the message of each failed reload or restart.
        task_failure: Why the user's tasks or handlers have failed, if they have.
    """
    services = list_services([row])
    unknown = [name for name in services if name in notification["unknown"]]
    expected = [name for name in notification["expected"].get(row["key"], ()) if name not in unknown]
    failed = [name for name in expected if name in failures]
    down = [name for name in expected if name not in after or after[name].state is not State.RUNNING]

    messages = []
    for name in unknown:
        remedy = offer("correct its name", "correct")
        messages.append(f"the service {name} cannot be notified ({notification['unknown'][name]}); {remedy}")
    for name in failed:
        messages.append(f"the reload or restart of {name} failed ({failures[name]})")
    for name in down:
        messages.append(f"{name} is not running")
    if task_failure:
        messages.append(task_failure)

    return Verdict(
        tuple(messages),
        blames_key=bool(failed or down),
        is_down=bool(down),
        is_stopped=bool(services) and not expected,
        verifies=not (unknown or failed or down),
    )


def find_restore_obstacle(previous: Previous, vault: Vault | None) -> str | None:
    """Return why a previous key or certificate must not be used again, or None."""
    if bans.find(vault, [previous["key_id"]]):
        return "the previous key is banned as compromised"
    if not previous["certificate"]:
        return None

    try:
        certificate = issued.read(previous["certificate"])
    except CertificateRefused:
        return "the previous certificate is unreadable"
    if certificate.validity[1] <= times.now():
        return "the previous certificate has expired"
    if vault is not None and key_notes.find_revoked(vault, [canonical.hash_bytes(certificate.facts.der)]):
        return "the previous certificate is revoked"
    return None


def add_error(notification: Notification, key: str, text: str) -> None:
    """Add a sentence to the key's error message."""
    earlier = notification["errors"].get(key)
    message = f"{earlier['message']}. {text}" if earlier else f"{key}: {text}"
    notification["errors"][key] = {"class": ServiceError.__name__, "message": message}
