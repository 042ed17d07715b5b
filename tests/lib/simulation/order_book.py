# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""See every certificate that the product signs, even one that never reaches a host."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from unittest import mock

from cryptography import x509

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import self_signing
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import certificate_signing


@contextlib.contextmanager
def record() -> Iterator[list[x509.Certificate]]:
    """Provide a list that gets each certificate when it is signed."""
    orders: list[x509.Certificate] = []
    sign = certificate_signing.sign
    self_sign = self_signing._sign

    def sign_and_record(builder: object, key: object) -> object:
        signed = sign(builder, key)
        if isinstance(signed, x509.Certificate):  # and not a CRL
            orders.append(signed)
        return signed

    def self_sign_and_record(builder: object, key: object) -> bytes:
        der = self_sign(builder, key)
        orders.append(x509.load_der_x509_certificate(der))
        return der

    with (
        mock.patch.object(certificate_signing, "sign", sign_and_record),
        mock.patch.object(self_signing, "_sign", self_sign_and_record),
    ):
        yield orders
