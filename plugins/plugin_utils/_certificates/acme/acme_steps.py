# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the two steps of ACME issuance. The caller publishes the challenges between them."""

from __future__ import annotations

from collections.abc import Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import IssuerRefused, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.acme_order import OrderItem, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import AcmeSettings, IssuedRow
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_ordering
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_account import open_account


def create_orders(settings: AcmeSettings, orders: Iterable[OrderItem], check_mode: bool = False) -> TaskResult:
    """Create an ACME order for each CSR, and return the module acme_order's result, with the challenges to publish.

    The account is registered if it is new. If some orders fail, the failed result still contains the others.
    """
    challenge_type = acme_ordering.choose_challenge_type(settings)
    empty_row: Row = {"request": None, "url": None, "challenges": []}
    with open_account(settings) as account:

        def order(item: OrderItem) -> Row:
            """Create the ACME order for one CSR, and return the CSR, the order's URL and the challenges to publish."""
            csr = acme_ordering.read_csr(item["request"], challenge_type)
            if check_mode:
                return {**empty_row, "request": item["request"]}

            account.register()
            url = acme_ordering.create_order(account, csr, item["replaces"])
            challenges = acme_ordering.list_challenges(account, csr, url, challenge_type)
            return {"request": item["request"], "url": url, "challenges": challenges}

        return acme_ordering.process_orders(account, orders, order, empty_row)


def complete_orders(settings: AcmeSettings, orders: Iterable[Row], check_mode: bool = False) -> TaskResult:
    """Have each ACME order validated and finalized, and return an Ansible module result with the certificates.

    If some orders fail, the failed result still contains the certificates of the others.
    """
    challenge_type = acme_ordering.choose_challenge_type(settings)
    with open_account(settings) as account:

        def complete(order: Row) -> IssuedRow:
            """Have one ACME order validated and finalized, and return its certificate chain in PEM under ``issued``."""
            if order.get("error"):
                raise IssuerRefused(str(order["error"]))
            if check_mode:
                return {"issued": None}

            url = order.get("url")
            if not order.get("request") or not url:
                raise OptionError("orders: give the results of acme_order unchanged")
            csr = acme_ordering.read_csr(str(order["request"]), challenge_type)
            if not account.find():
                raise OptionError("acme.account_key: it has no account; use the same key as for acme_order")

            acme_ordering.validate_challenges(account, csr, url, challenge_type)
            return {"issued": acme_ordering.finalize_order(account, csr, url)}

        return acme_ordering.process_orders(account, orders, complete, IssuedRow(issued=None))
