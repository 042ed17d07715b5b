# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_trusted_roots`` for people's pages. A mistake in it causes only a warning, and stops nothing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from ..._ansible import ca_inventory
from ..._ansible.variable_scope import VariableScope
from ..._lifecycle.trust import trust_lists
from ..errands import kinds
from .run import Run


def evaluate(run: Run) -> list[object]:
    """Return the variable's entries."""
    variables = run.play.variables
    try:
        ca_inventory.refuse_facts(variables, (trust_lists.ROOTS,))
        scope = VariableScope(run.play.templar, variables)
        value = scope.evaluate_fully(variables.get(trust_lists.ROOTS), trust_lists.ROOTS)
    except KeyopsError as error:
        _report(error)
        return []
    return list(trust_lists.to_list(value or []))


def read_declared(run: Run, entries: Sequence[object]) -> list[object]:
    """Return the entries with PEM text in place of each declared CA. One that does not answer is left out."""
    roots = [entry for entry in entries if not isinstance(entry, Mapping)]
    declared = [entry for entry in entries if isinstance(entry, Mapping)]
    try:
        cas = ca_inventory.CaInventory(run.play.templar, run.play.variables, is_local=False).list_all(run.scope)
        names = trust_lists.read(declared, None, cas).root_names
    except KeyopsError as error:
        _report(error)
        return roots

    tickets = []
    for ca in cas:
        if ca.name in names:
            label = f"read {ca.certificate}"
            batch = f"root for people {run.scope} {ca.name}"
            errand = kinds.ReadTrust(host=ca.host, label=label, batch=batch, ca=asdict(ca), renews=False)
            tickets.append(run.send(errand))
    run.wait()
    for ticket in tickets:
        report = ticket.answer.reply
        if report and not report["is_stored"]:  # the station warns of each page that lacks its root
            roots += report["chains"]
    return roots


def _report(error: KeyopsError) -> None:
    cause = f"People's pages may lack their root: {error.cause}"
    messages.report(Message("people-root-not-read", cause, error.remedy, place=trust_lists.ROOTS))
