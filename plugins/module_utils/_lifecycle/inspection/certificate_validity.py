# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the return value ``installed_certificates`` of private_key_info."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from ..._base.errors import KeyopsError
from ..._pki.usage import untrusted_files
from ..._protocol import key_rotation
from ..._protocol import private_key_info as protocol
from ..rotation import rotation_certificates
from .store import InspectedKey


def build_rows(
    keys: Sequence[InspectedKey], state_dir: str, problems: list[str]
) -> list[protocol.InstalledCertificateRow]:
    """Return the validity of each key's certificate and its chain, from the code that reads it for a rotation."""
    rows = []
    for key in keys:
        path = key.item.get("certificate")
        if not path or not key.facts:
            continue
        item = cast(
            key_rotation.KeyItem, {"passphrase": None, "chain": None, "fullchain": None, **key.item, "acme": None}
        )
        try:
            current = rotation_certificates.describe_current(item, key.facts.key_id, state_dir)
        except KeyopsError as error:
            problems.append(f"{untrusted_files.format_path(path)}: not looked at, {error}")
            continue

        if current["not_after"]:
            row = protocol.InstalledCertificateRow(
                key=untrusted_files.format_path(key.item["key"]),
                path=untrusted_files.format_path(path),
                not_before=current["not_before"],
                not_after=current["not_after"],
                chain_not_after=current["chain_not_after"],
                chain=current["chain"],
            )
            rows.append(row)
    return rows
