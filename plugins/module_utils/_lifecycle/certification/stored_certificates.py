# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put new certificates into the stores that hold a certificate with its key, for key_certificate.

That happens before the certificate's file is replaced. After a kill in between, the certificate is therefore still due,
and the next run renews it in both.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence

from ..._base import messages
from ..._base.errors import KeyopsError
from ..._base.locations.batches import StoreContext
from ..._base.locations.location import KeyLocation, StoreKind
from ..._base.messages import Message
from ..._protocol.csr import KeyAccess
from ..._protocol.key_certificate import KeyItem
from .store import ProvingStore, WantedCertificate

#: An item of ``keys``, and its new DER certificate.
_New = tuple[KeyItem, bytes]
_Opener = Callable[[StoreKind, StoreContext], ProvingStore]


def update(certificates: Sequence[_New], open_store: _Opener, state_dir: str) -> dict[str, KeyopsError]:
    """Open each store once and update it. Return, by certificate path, why a required certificate is not stored."""
    by_store: dict[tuple[str, str | None], list[_New]] = {}
    for item, der in certificates:
        store_identity = KeyLocation.parse(item["key"] or "").store_identity
        by_store.setdefault((store_identity, item["pin"]), []).append((item, der))

    errors = {}
    for group in by_store.values():
        failures = _update_store(group, open_store, state_dir)
        for item, _der in group:
            error = failures.get(item["certificate"])
            if error and item["certificate_on_token"]:
                errors[item["certificate"]] = error
            elif error:
                cause = f"{item['certificate']}: any certificate on the key's token is now outdated: {error.cause}"
                messages.report(Message("certificate-not-put-on-token", cause, error.remedy, place=item["certificate"]))
    return errors


def _update_store(group: Sequence[_New], open_store: _Opener, state_dir: str) -> dict[str, KeyopsError]:
    """Update the certificates in one store, and return the errors by certificate path."""
    keys = [KeyAccess(key=item["key"] or "", passphrase=None, pin=item["pin"]) for item, _der in group]
    errors = {}
    with contextlib.ExitStack() as stack:
        try:
            store = open_store(KeyLocation.parse(keys[0]["key"]).kind, StoreContext(keys, state_dir, False, stack))
        except KeyopsError as error:
            return {item["certificate"]: error for item, _der in group}

        for access, (item, der) in zip(keys, group):
            try:
                store.store_certificate(access, WantedCertificate(der, item["certificate_on_token"]))
            except KeyopsError as error:
                errors[item["certificate"]] = error
    return errors
