# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The simulation's clients notice when one of the product's rules for them is missing."""

import pytest
from simulation import history

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import key_reuse
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import ca_moves, foreign_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.published_crls import crl_checks

DUE = "apply_when_due of=host2/api days_left=25"
#: By promise: the product's functions with their wrong answers, and the steps that follow ``fleet``.
FAULTS = {
    "client: trust": (
        [(ca_moves, "has_issued", True), (ca_moves, "classify", ca_moves.Move.ORDERED)],
        ["declare_bought_certificate host=host2", DUE],
    ),
    "client: name": (
        [(foreign_certificates, "list_lost", [])],
        ["declare_bought_certificate host=host2 further_name=yes", "move_to_fleets_ca of=host2/api days=340"],
    ),
    "client: stored data": (
        [(key_reuse, "is_reused", False)],
        ["adopt_data_key host=host1", "apply_when_due of=host1/data days_left=25"],
    ),
    "client: CRL": ([(crl_checks, "evaluate", None)], ["break_web_site fault=frozen", "steal_key key=key1"]),
}


@pytest.mark.parametrize("promise", FAULTS)
def test_a_missing_rule_breaks_a_client(monkeypatch, promise):
    answers, steps = FAULTS[promise]
    for module, function, answer in answers:
        monkeypatch.setattr(module, function, lambda *_arguments, answer=answer: answer)

    result = history.replay(history.parse("\n".join(["fleet", *steps])))

    assert result.promise == promise, "\n".join([*result.trace, result.detail])
