# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options that name a recovery agent's own keys, and what the controller relays to an agent.

The options mirror the argument specs in _base/option_specs.py.
"""

from __future__ import annotations

from typing import TypedDict


class PostQuantumKeyOptions(TypedDict):
    post_quantum_key: str | None
    post_quantum_key_passphrase: str | None


class AgentKeyOptions(PostQuantumKeyOptions):
    agent: str
    encryption_key: str
    encryption_key_passphrase: str | None
    encryption_key_pin: str | None
    signing_key: str
    signing_key_passphrase: str | None
    signing_key_pin: str | None
    wrapping_key: str | None
    wrapping_key_passphrase: str | None
    wrapping_key_pin: str | None


class RecordsAndShares(TypedDict):
    """One key's revisions and one agent's encrypted shares of it, in base64. Relays map key IDs to these."""

    records: list[str]
    #: By digest.
    shares: dict[str, str]


class SharesRequest(TypedDict):
    """A relay with an agent's shares, by key ID."""

    keys: dict[str, RecordsAndShares]
