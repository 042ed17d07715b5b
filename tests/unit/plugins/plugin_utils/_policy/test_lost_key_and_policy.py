# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A policy that is tightened later does not hide that an archived key is lost."""

from __future__ import annotations

import pytest
from guarded.bench import Bench

POLICY = {"usages": {"key_agreement": {"protection": ["token"]}}}


@pytest.mark.parametrize("action", ["private_key", "provision"])
def test_a_lost_key_is_reported_instead_of_the_rule(tmp_path, action):
    bench = Bench(tmp_path)
    bench.firm.archive("mail1")
    options = {"keys": [bench.declare()], "policy": POLICY}
    if action == "provision":
        options.update(bench.archiving)
    assert bench.run(action, options)["error_class"] == "PolicyRefused"

    bench.key.unlink()

    assert bench.run(action, options)["error_class"] == "KeyLost"
    assert bench.run(action, {**options, "keys": [bench.declare(lost="replace")]})["error_class"] == "PolicyRefused"
    assert not bench.key.exists()
