# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Places an ACME order for each CSR, and says what must be published for it. Registers the account if it is new."""

from __future__ import annotations

from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_ordering
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_account import open_account


def run(task: ControllerTask) -> dict:
    """The result of acme_order. If only some orders are placed, it is a failure that has them."""
    kind = acme_ordering.choose_challenge(task.params["acme"])
    empty: dict = {"request": None, "url": None, "challenges": []}
    with open_account(task.params["acme"]) as account:

        def order(item: Mapping) -> dict:
            csr = acme_ordering.read_csr(item["request"], kind)
            if task.check_mode:
                return {**empty, "request": item["request"]}
            account.register()
            url = acme_ordering.place(account, csr, item["replaces"])
            challenges = acme_ordering.list_challenges(account, csr, url, kind)
            return {"request": item["request"], "url": url, "challenges": challenges}

        return acme_ordering.process_each(account, task.params["orders"], order, empty)
