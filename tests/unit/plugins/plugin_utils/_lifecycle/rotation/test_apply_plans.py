# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the provisioning of the role apply does with a key, by the plan of its rotation."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyNotFound, RotationRefused
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.due_reasons import Check, Reason
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.apply_plans import (
    Treatment,
    choose_treatment,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.key_plans import KeyPlan, NextStep

EXPIRY = (Reason(Check.EXPIRY, "it expires"),)
REFUSED = RotationRefused("it cannot be replaced")
EXISTING = {
    "current": (KeyPlan("current"), Treatment.EVERYTHING),
    "current, with a problem": (KeyPlan("current", problem=REFUSED), Treatment.NOTHING),
    "uncertified": (KeyPlan("renew", NextStep.CERTIFY, (Reason(Check.UNCERTIFIED, "it has none"),)), Treatment.FIRST),
    "to renew": (KeyPlan("renew", NextStep.CERTIFY, EXPIRY), Treatment.PERMISSIONS),
    "to renew by hand": (KeyPlan("renew", reasons=EXPIRY, problem=REFUSED), Treatment.PERMISSIONS),
    "to replace": (KeyPlan("due", NextStep.PREPARE, EXPIRY), Treatment.NOTHING),
    "due, but shared": (KeyPlan("shared", reasons=EXPIRY, problem=REFUSED), Treatment.NOTHING),
    "switched": (KeyPlan("switched", NextStep.FINISH), Treatment.NOTHING),
}


@pytest.mark.parametrize(("plan", "treatment"), EXISTING.values(), ids=EXISTING)
def test_only_one_part_certifies_an_existing_key(plan, treatment):
    assert choose_treatment(plan, exists=True, may_replace=True) is treatment


def test_a_new_key_is_generated():
    assert choose_treatment(KeyPlan("missing"), exists=False, may_replace=False) is Treatment.FIRST


def test_a_vanished_key_is_generated_only_if_asked():
    plan = KeyPlan("missing", problem=KeyNotFound("its certificate exists"))
    assert choose_treatment(plan, exists=False, may_replace=False) is Treatment.NOTHING
    assert choose_treatment(plan, exists=False, may_replace=True) is Treatment.FIRST
