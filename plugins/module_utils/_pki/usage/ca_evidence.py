# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a key's usage or certificate shows that it is a CA's. Only the controller knows the issuers."""

from __future__ import annotations

from collections.abc import Collection

USAGE = "certificate_signing"


def is_ca_certificate(
    has_ca_constraint: bool, key_usage: Collection[str] | None, extended_key_usage: Collection[str] | None
) -> bool:
    """Return whether a certificate or CSR with these extensions is a CA's. None stands for a missing extension.

    ``openssl req -x509`` also gives a server's certificate CA:TRUE, so that counts only if no usage is stated.
    """
    if key_usage is not None:
        return "keyCertSign" in key_usage
    return has_ca_constraint and extended_key_usage is None
