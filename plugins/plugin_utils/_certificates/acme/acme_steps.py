# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the two steps of ACME issuance. The caller publishes the challenges between them.

Each order has its own timeout and its own error, so one name's problem never stops another order.
After an order has failed in either step, scheduled jobs back off from it, unless it is urgent (back_off.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator

from ....module_utils._base import remedies
from ....module_utils._base.errors import IssuerRefused, KeyopsError, OptionError
from ....module_utils._base.formats.names import join_first
from ....module_utils._protocol.acme_order import OrderItem, Row
from ....module_utils._protocol.common import TaskResult
from ....module_utils._protocol.issuer_types import AcmeSettings, IssuedRow
from ..._ansible.failures import Failure
from . import acme_chains, acme_challenges, acme_ordering
from .acme_account import Account, open_account
from .acme_connection import RetryLater
from .back_off import BackOff
from .order_delays import OrderDelays


def create_orders(settings: AcmeSettings, orders: Iterable[OrderItem], check_mode: bool = False) -> TaskResult:
    """Create an ACME order for each CSR, and return the module acme_order's result, with the challenges to publish.

    The account is registered if it is new. If some orders fail, the failed result still contains the others.
    """
    challenge_type = acme_challenges.choose_type(settings)
    empty_row: Row = {"request": None, "url": None, "challenges": []}
    with open_account(settings) as account:

        def order(item: OrderItem) -> Row:
            """Create the ACME order for one CSR, and return the CSR, the order's URL and the challenges to publish."""
            csr = acme_ordering.read_csr(item["request"], challenge_type)
            delays = OrderDelays(settings["directory"], csr.names)
            spec = acme_ordering.OrderSpec(csr, settings["profile"], item["replaces"], delays)
            delays.require_passed(is_renewal=bool(spec.replaces))
            back_off = _locate_back_off(settings, csr)
            if not item.get("urgent"):
                back_off.require_passed()
            if check_mode:
                return {**empty_row, "request": item["request"]}

            with _remember_failure(spec, back_off):
                acme_ordering.require_offered_profile(account, settings["profile"])
                account.register()
                url = acme_ordering.create_order(account, spec)
                authorizations = acme_challenges.list_pending(account, url, csr.identifiers, challenge_type)
            challenges = [acme_challenges.build_response(account, pending) for pending in authorizations]
            row: Row = {"request": item["request"], "url": url, "challenges": challenges}
            if spec.replaces:
                row["_replaces"] = spec.replaces
            return row

        return _process_orders(account, orders, order, empty_row)


def complete_orders(settings: AcmeSettings, orders: Iterable[Row], check_mode: bool = False) -> TaskResult:
    """Have each ACME order validated and finalized, and return an Ansible module result with the certificates.

    If some orders fail, the failed result still contains the certificates of the others.
    """
    challenge_type = acme_challenges.choose_type(settings)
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
            delays = OrderDelays(settings["directory"], csr.names)
            spec = acme_ordering.OrderSpec(csr, settings["profile"], order.get("_replaces"), delays)
            back_off = _locate_back_off(settings, csr)

            with _remember_failure(spec, back_off):
                if not account.find():
                    raise OptionError("acme.account_key: it has no account; use the same key as for acme_order")
                authorizations = acme_challenges.list_pending(account, url, csr.identifiers, challenge_type)
                acme_challenges.validate(account, authorizations)
                download = acme_ordering.finalize_order(account, spec, url)
            back_off.record_success()
            chain = acme_chains.choose(account, download, settings["preferred_chain"])
            return {"issued": chain.decode("ascii", "replace")}

        return _process_orders(account, orders, complete, IssuedRow(issued=None))


def _locate_back_off(settings: AcmeSettings, csr: acme_ordering.Csr) -> BackOff:
    """Return an order's back-off. It holds back neither another key with the same names, nor a corrected issuer."""
    options = [settings["account_key"], settings["profile"], settings["webroot"], settings["dns_tasks"]]
    subject = ["order", csr.key_id, *(str(option) for option in options), *sorted(csr.names)]
    return BackOff(settings["directory"], subject)


@contextlib.contextmanager
def _remember_failure(spec: acme_ordering.OrderSpec, back_off: BackOff) -> Iterator[None]:
    """Store what later runs must know if the order fails in the block: the CA's own delay, or a back-off."""
    try:
        yield
    except RetryLater as refusal:
        raise spec.delays.store(refusal, renewals=bool(spec.replaces)) from refusal
    except OptionError:  # the CA has refused nothing, and a correction must work at once
        raise
    except KeyopsError as error:
        back_off.record_failure(error)
        raise


def _process_orders[ItemT, RowT: (Row, IssuedRow)](
    account: Account, items: Iterable[ItemT], process: Callable[[ItemT], RowT], empty_row: RowT
) -> TaskResult:
    """Call ``process`` for each ACME order, with its own timeout, and return an Ansible module result.

    Its list ``results`` has what ``process`` returned for each order. For a failed order, it has a copy of
    ``empty_row`` with an ``error``.
    """
    rows: list[RowT] = []
    errors: list[KeyopsError] = []
    for item in items:
        account.server.restart_timeout()
        try:
            rows.append(process(item))
        except KeyopsError as error:
            errors.append(error)
            failed_row = empty_row.copy()
            failed_row["error"] = str(error)
            rows.append(failed_row)

    result = {"changed": len(errors) < len(rows), "results": rows}
    if not errors:
        return result
    reasons = list(dict.fromkeys(str(error) for error in errors))
    message = f"{len(errors)} of {len(rows)} CSRs failed: {join_first(reasons, 5, '; ')}"
    steps = remedies.list_steps(error.remedy for error in errors)
    return {**result, **Failure(message, type(errors[0]).__name__, remedies=steps).build_result()}
