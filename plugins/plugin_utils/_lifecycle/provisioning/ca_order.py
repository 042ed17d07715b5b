# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certify the items with ``purpose: ca`` before the keys that they certify.

A root signs itself in each host's first task. A CSR for a CA that may not exist by then waits for later tasks, which
the routine runs by level: first for the intermediates, from the roots down, and then for all other keys.

A CSR for a CA on a host or a token always waits. One for a CA in the controller's files waits only while that CA has no
certificate, so an existing CA costs no further task.

Check mode submits no CSR. If the run would not create a CA on a host in time, the role looks for its certificate there.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, TypedDict

from ....module_utils._base.errors import FileMissing
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_certificate import KeyItem, Row
from ..._ansible import controller_paths, declared_cas
from ..._ansible.declared_cas import DeclaredCas


@dataclass(frozen=True)
class NewCas:
    """How a host's first task treats the CAs that are declared on the controller, but have no certificate yet.

    Attributes:
        items: All items of key_certificate. If this run creates their CA, its issuer names the host that does, so that
            the CA's files are not read and the CSR waits.
        obstacles: By the issuer's ``certificate``, why this run does not create the CA in time.
    """

    items: list[KeyItem] = field(default_factory=list, repr=False)
    obstacles: dict[str, FileMissing] = field(default_factory=dict)


@dataclass(frozen=True)
class _MissingCa:
    """A declared CA in the controller's files that has no certificate yet, and why this run cannot create it."""

    host: str
    settings: Mapping[str, Any] = field(repr=False)
    obstacle: FileMissing | None


class UncheckedCa(TypedDict):
    """An item of the return value ``unchecked_cas``."""

    host: str
    certificate: str
    needed_by: list[str]
    obstacle: ErrorRow


def plan_new_cas(items: Sequence[KeyItem], cas: DeclaredCas, playbook_dir: str) -> NewCas:
    """Decide for each item of key_certificate whether it waits for a CA that the controller does not have yet."""
    plan = NewCas()
    for item in items:
        plan.items.append(item)
        missing = _find_missing_ca(item["issuer"], cas, playbook_dir)
        if missing is None:
            continue
        if missing.obstacle:
            plan.obstacles[str(missing.settings.get("certificate"))] = missing.obstacle
        else:
            plan.items[-1] = {**item, "issuer": declared_cas.build_issuer({**missing.settings, "host": missing.host})}
    return plan


def is_to_be_created(issuer: object, cas: DeclaredCas, playbook_dir: str) -> bool:
    """Return whether an issuer is a CA in the controller's files that this run has yet to create."""
    missing = _find_missing_ca(issuer, cas, playbook_dir)
    return missing is not None and missing.obstacle is None


def _find_missing_ca(issuer: object, cas: DeclaredCas, playbook_dir: str) -> _MissingCa | None:
    address = declared_cas.read_address(issuer)
    settings = declared_cas.read_settings(issuer)
    if settings is None or address is None or "host" in settings:
        return None
    if os.path.lexists(controller_paths.resolve_near_playbook(str(settings.get("certificate")), playbook_dir)):
        return None
    ca = cas.find(address)
    return None if ca is None else _MissingCa(ca.host, settings, cas.find_obstacle(address))


def list_unchecked_cas(rows: Sequence[Row], items: Sequence[KeyItem], cas: DeclaredCas) -> list[UncheckedCa]:
    """Return the CAs on hosts that must exist already, for the certificates that applied_keys has predicted."""
    predicted = {row["key"] for row in rows if row["changed"] and row["problem"]}
    unchecked: dict[tuple[str, str], UncheckedCa] = {}
    for item in items:
        address = declared_cas.read_address(item["issuer"])
        settings = declared_cas.read_settings(item["issuer"])
        if item["key"] not in predicted or settings is None or address is None:
            continue
        obstacle = cas.find_obstacle(address) if "host" in settings else None
        if obstacle is None:
            continue
        host, certificate = str(settings["host"]), str(settings["certificate"])
        ca = UncheckedCa(host=host, certificate=certificate, needed_by=[], obstacle=obstacle.build_row())
        unchecked.setdefault((host, certificate), ca)["needed_by"].append(str(item["key"]))
    return list(unchecked.values())
