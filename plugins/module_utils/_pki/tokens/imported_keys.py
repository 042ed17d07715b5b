# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test an imported key. Archiving does that too, and must not ship the code that imports or unwraps keys."""

from __future__ import annotations

from collections.abc import Collection

from ..._base.errors import UnsafeTokenRefused
from . import probe
from .objects import TokenObject


def require_single_usage(key: TokenObject, usage: str, accepted: Collection[str]) -> None:
    """Raise UnsafeTokenRefused if an imported decryption key signs, unless that finding is accepted."""
    failure = probe.check_usage_enforcement(key.handle, usage, usage == "key_transport")
    if failure is not None and failure.name not in accepted:
        raise UnsafeTokenRefused(
            f"the token does not enforce the usage {usage}: {failure.detail}. Use another token, or generate the key "
            f"with accept_findings: [{failure.name}]"
        )
