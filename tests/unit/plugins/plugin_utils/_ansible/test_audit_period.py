# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit's early check of its period accepts whatever the module fleet_audit accepts."""

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.audit_variables import AuditVariables


def validate_period(period: str) -> None:
    variables = {"keyops_audit_expiring_within": period}
    AuditVariables(Templar(DataLoader()), variables).validate_fleet_settings()


@pytest.mark.parametrize("period", ["45d", "", trust_as_template("{{ omit }}")])
def test_a_period_may_be_blank_or_omitted(period: str) -> None:
    validate_period(period)


def test_any_other_text_is_refused() -> None:
    with pytest.raises(OptionError, match="keyops_audit_expiring_within: 'soon' is not a valid period"):
        validate_period("soon")
