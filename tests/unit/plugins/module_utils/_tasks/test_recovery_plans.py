# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the host side of key_recovery writes, given the keys that it could and could not decrypt."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.recovery.recovered_certificates import (
    CertificatePlan,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.key_recovery import plan_recovery


def plan(key_ids, recovered_ids, refused):
    targets = [SimpleNamespace(key_id=key_id) for key_id in key_ids]
    return plan_recovery(targets, dict.fromkeys(recovered_ids), refused, dict.fromkeys(key_ids, "planned"))


@pytest.mark.parametrize(
    ("key_ids", "recovered_ids", "refused_ids", "present_ids"),
    [
        ([], [], [], set()),
        (["a"], [], [], {"a"}),
        (["a", "b"], ["b"], [], {"a", "b"}),
        (["a", "b"], [], ["b"], {"a"}),
        (["a", "b", "c"], ["a", "c"], ["b"], {"a", "c"}),
    ],
)
def test_a_refused_key_gets_no_files_and_stops_no_other(key_ids, recovered_ids, refused_ids, present_ids):
    planned = plan(key_ids, recovered_ids, dict.fromkeys(refused_ids, RecoveryError("refused")))

    assert [target.key_id for target in planned.to_write] == recovered_ids
    assert planned.present_ids == present_ids
    assert planned.certificates == {
        **dict.fromkeys(present_ids, "planned"),
        **dict.fromkeys(refused_ids, CertificatePlan()),
    }


def test_the_first_error_is_raised_if_every_key_is_refused():
    refused = {"a": RecoveryError("first"), "b": RecoveryError("second")}

    with pytest.raises(RecoveryError) as raised:
        plan(["a", "b"], [], refused)

    assert raised.value is refused["a"]
