# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Has the published challenges of ACME orders validated, and fetches the certificates.

What comes back is handed on as it is; whoever uses it checks it (key_certificate.py).
"""

from __future__ import annotations

from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import IssuerRefused, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_ordering
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_account import open_account


def run(task: ControllerTask) -> dict:
    """The result of acme_certificates. If only some are issued, it is a failure that has them."""
    kind = acme_ordering.choose_challenge(task.params["acme"])
    with open_account(task.params["acme"]) as account:

        def complete(order: Mapping) -> dict:
            if order.get("error"):
                raise IssuerRefused(str(order["error"]))
            if task.check_mode:
                return {"issued": None}
            if not order.get("request") or not order.get("url"):
                raise OptionError("orders: give the results of acme_order unchanged")
            csr = acme_ordering.read_csr(str(order["request"]), kind)
            if not account.find():
                raise OptionError("acme.account_key: it has no account; use the same key as for acme_order")
            acme_ordering.validate(account, csr, order["url"], kind)
            return {"issued": acme_ordering.finalize(account, csr, order["url"])}

        return acme_ordering.process_each(account, task.params["orders"], complete, {"issued": None})
