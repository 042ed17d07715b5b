# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a kind of key store can and cannot do. The controller knows this without loading the store."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Capabilities:
    """The differences between stores that the lifecycle depends on. The defaults describe the simplest store.

    Attributes:
        can_restore_previous_key: Whether a switch can be undone when a service fails with the new key.
        can_answer_challenges: Whether a key whose algorithm cannot sign can prove its possession to key_certificate.
        can_be_shared_by_hosts: Whether other hosts may use the very same key, so that destroying it affects them.
        enforces_key_attributes: Whether the store fixes at generation what a key may do: be archived, unwrap, or sign.
        may_refuse_rotation: Whether some of its keys cannot be rotated, so that their certificates are renewed.
        protection: The value of the policy's rule ``protection`` that its keys satisfy.
        holds_key_history: Whether an item's location holds all of its keys, each under its key ID. Every key there
            after the first is then a predecessor, even if no rotation has replaced it.
        holds_certificates: Whether a key's certificate can be stored with it, in addition to the certificate's file.
        has_permissions: Whether a key has a mode, an owner and a group.
        wraps_keys: Whether keys leave and enter only wrapped, so that a recovery request needs a key from the store.
        unlocked_by: The option of an item that unlocks its key, or None.
    """

    can_restore_previous_key: bool = False
    can_answer_challenges: bool = False
    can_be_shared_by_hosts: bool = False
    enforces_key_attributes: bool = False
    may_refuse_rotation: bool = False
    protection: str = "file"
    holds_key_history: bool = False
    holds_certificates: bool = False
    has_permissions: bool = False
    wraps_keys: bool = False
    unlocked_by: str | None = None
