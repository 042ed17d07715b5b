# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a placeholder: a self-signed certificate where the inventory asks for one from a CA.

A package or a role often installs one, so that a service can start. It is replaced if its item has a ``purpose``;
otherwise it is a problem. A root is never a placeholder. That is decided by the key's usage, and not by the
certificate, because ``openssl req -x509`` marks every certificate as a CA's.
"""

from __future__ import annotations

from ...module_utils._base.messages import Message
from ...module_utils._base.option_specs import SELF_SIGNED
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import Remedy
from .._state.ledger.commands import format_renewal_options

#: Why a root stays. Typically ``keyops_issuer`` now names this root, and its item has no issuer.
KEPT_ROOT = "It is a root, so it is kept"


def must_come_from_ca(usage: str | None, wanted_issuer_id: str | None, installed_issuer_id: str | None) -> bool:
    """Return whether a key's certificate is a placeholder if it is self-signed.

    Args:
        wanted_issuer_id: The identity of the configured issuer, if there is one.
        installed_issuer_id: The identity of the certificate's issuer, if this collection installed it.
    """
    if usage == "certificate_signing" or not wanted_issuer_id or wanted_issuer_id == SELF_SIGNED:
        return False
    return not installed_issuer_id or installed_issuer_id == SELF_SIGNED


def explain_kept(key: str, path: str, key_id: str) -> Message:
    """Return the problem of a placeholder that stays in service. ``path`` is its file."""
    place = (key or path).partition("?")[0]
    cause = f"{path}: this certificate is self-signed, and stays in service although a CA is configured"
    remedy = Remedy(
        f"If clients have pinned it, set issuer: false in its item. Otherwise run {APPLY.playbook}, either after "
        f"you have given the key a purpose, or with {format_renewal_options(place)}"
    )
    return Message("foreign-certificate-kept", cause, remedy, place, key_id)


def is_own_root(usage: str | None, installed_issuer_id: str | None) -> bool:
    """Return whether a certificate is a root from the issuer self_signed. A changed issuer does not replace it."""
    return usage == "certificate_signing" and installed_issuer_id == SELF_SIGNED


def offer_root_change() -> Remedy:
    """Return the remedy for such a root, if its item has another issuer."""
    return Remedy(
        "Set issuer: self_signed for its key or, to have the other issuer certify the key, remove the certificate and "
        f"run {APPLY.playbook}"
    )
