# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Show a rotation with ``--diff`` as the change of the certificate in use, and not as new files named ``*.next``."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils._base.locations.location import SUCCESSOR_SUFFIX
from ....module_utils._protocol.common import Diff
from ....module_utils._protocol.key_rotation import KeyItem
from ..._certificates import certificate_diffs
from .rotation_rows import CheckedRow


def omit_successor_files(diffs: Iterable[Diff]) -> list[Diff]:
    """Return the diffs that concern no successor's key, CSR or certificate."""
    return [diff for diff in diffs if not diff["after_header"].endswith(SUCCESSOR_SUFFIX)]


def build(item: KeyItem, row: CheckedRow, names: Sequence[str] = ()) -> list[Diff]:
    """Return the diff from the certificate in use to the successor's; nothing if the item has no certificate.

    ``names`` are the alternative names that the successor will get, if it has no certificate yet.
    """
    if not item["certificate"]:
        return []
    current = bytes.fromhex(row["leaf"] or "")
    successor = row["verdict"].der if "verdict" in row else b""
    return [certificate_diffs.build_replacement(item["certificate"], current, successor, names)]
