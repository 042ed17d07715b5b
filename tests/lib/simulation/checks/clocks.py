# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One wrong clock neither ends a working certificate nor destroys a key early. These checks know the true time."""

from __future__ import annotations

import datetime
from collections.abc import Iterator

from cryptography import x509

from simulation import pki
from simulation.checks.transition import Transition, require
from simulation.ledger import State


def check_valid_certificates_stay_valid(step: Transition) -> Iterator[str]:
    """Require that a rotation under a wrong clock leaves a valid certificate wherever it has found one.

    A banned key is replaced whatever the clocks say.
    """
    if not step.run.includes("rotate") or not step.world.clock.errors or step.is_mistyped:
        return
    now = step.world.clock.now()
    for host in step.list_hosts():
        for name, item in host.list_present_items().items():
            before = _read_certificate(step.before, item)
            after = _read_certificate(step.after, item)
            if before is None or after is None or not _is_valid(before, now):
                continue
            key = step.before.find_key(item["key"])
            if key and step.after.vault.has(f"freezes/ban/{key.key_id}"):
                continue
            if key and key.key_id == pki.compute_key_id(before.public_key()):
                detail = f"{name} on {host.name} now has a certificate from {after.not_valid_before_utc}, at {now}"
                require(_is_valid(after, now), "3: wrong clock", detail)
                yield f"clocks: a valid certificate is {'kept' if after == before else 'renewed'} under a wrong clock"


def _read_certificate(state: State, item: dict) -> x509.Certificate | None:
    content = state.files.get(item.get("certificate"), b"")
    return x509.load_pem_x509_certificates(content)[0] if b"-----BEGIN CERTIFICATE-----" in content else None


def _is_valid(certificate: x509.Certificate, now: datetime.datetime) -> bool:
    return certificate.not_valid_before_utc <= now <= certificate.not_valid_after_utc


def check_retention_has_passed(step: Transition) -> Iterator[str]:
    """Require that a rotation keeps an old decryption key for ``keyops_rotate_keep``, unless it is banned."""
    keep = step.world.variables.get("keyops_rotate_keep")
    if not step.run.includes("rotate") or not keep:
        return
    period = datetime.timedelta(days=int(keep.removesuffix("d")))
    remaining = {(copy.key, copy.store) for copy in step.after.copies}
    for copy in step.before.copies:
        key = copy.key
        if not copy.is_predecessor or key.signs or step.after.vault.has(f"freezes/ban/{key.key_id}"):
            continue
        age = step.world.clock.now() - key.replaced
        if (key, copy.store) not in remaining:
            require(age >= period, "1: destroyed early", f"{key.name} is gone from {copy.path} after {age}")
            yield "clocks: an old key is removed after its retention"
        elif step.world.clock.errors and age < period:
            yield "clocks: an old key is retained under a wrong clock"
