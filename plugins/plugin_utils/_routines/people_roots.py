# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_trusted_roots`` for people's pages. A mistake in it causes only a warning, and stops nothing."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import ca_inventory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._routines.run import Run
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._trust import trust_lists


def evaluate(run: Run) -> list[object]:
    """Return the variable's entries."""
    variables = run.play.variables
    try:
        ca_inventory.refuse_facts(variables, (trust_lists.ROOTS,))
        scope = VariableScope(run.play.templar, variables)
        value = scope.evaluate_fully(variables.get(trust_lists.ROOTS), trust_lists.ROOTS)
    except KeyopsError as error:
        run.warn(f"People's pages may lack their root: {error}")
        return []
    return list(trust_lists.to_list(value or []))
