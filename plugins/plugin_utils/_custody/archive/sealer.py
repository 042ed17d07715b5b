# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps that archiving asks of a host once that has reported on its keys. Disk keys and imports have their own."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._protocol import key_archive as protocol
from ..._ansible.host_connection import HostConnection


class Sealer:
    """Runs the steps of key_archive for keys in files or on tokens.

    Attributes:
        receipts: The receipts of all keys that were archived through it.
    """

    def __init__(self, connection: HostConnection) -> None:
        """Use this connection to the keys' host."""
        self.receipts: list[protocol.RelayedReceipt] = []
        self._connection = connection

    def seal(self, request: protocol.SealRequest, items: Sequence[protocol.KeyItem], /) -> protocol.SealReply:
        """Have the host seal these keys and answer their challenges."""
        return self._connection.call(protocol.SEAL, request, keys=list(items)).relay

    def prove(self, request: protocol.ProveRequest, items: Sequence[protocol.KeyItem]) -> protocol.ProveReply:
        """Have the host prove that these keys sign."""
        return self._connection.call(protocol.PROVE, request, keys=list(items)).relay

    def store_receipts(self, receipts: list[protocol.RelayedReceipt]) -> None:
        """Have the host store these receipts, now or with its next call."""
        self.receipts += receipts
        self._send_receipts(protocol.ReceiptRequest(receipts=receipts))

    def _send_receipts(self, request: protocol.ReceiptRequest) -> None:
        self._connection.queue(protocol.RECEIPT, request, keys=[])
