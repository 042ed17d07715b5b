# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the challenge with which a host proves possession of a private key (_pki/keys/possession.py)."""

from __future__ import annotations

from typing import TypedDict


class ChallengeMaterial(TypedDict, total=False):
    """Exactly one member is present, in base64: ``ciphertext`` for RSA and ML-KEM, or else ``ephemeral_key``."""

    ciphertext: str
    ephemeral_key: str


class Challenge(ChallengeMaterial):
    """A possession challenge for one key."""

    nonce: str
