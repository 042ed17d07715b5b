# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A file name that is not UTF-8 cannot make Ansible reject the result of a module."""

from __future__ import annotations

import os

from ansible_collections.keyops.lifecycle.plugins.module_utils import _module
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult


def test_undecodable_bytes_are_escaped_before_the_digest_is_computed():
    name = os.fsdecode(b"m\xfcller")
    outcome = FlowResult(False, [{"key": name, "owner": "J\u00fcrgen"}], relay={name: (name, 1, None)})

    result = _module._build_module_result(object(), outcome)

    assert result["results"] == [{"key": "m\\xfcller", "owner": "J\u00fcrgen"}]
    assert result["relay"] == {"m\\xfcller": ["m\\xfcller", 1, None]}
    assert result["digest"] == _module.compute_result_digest(result["results"], result["relay"])
