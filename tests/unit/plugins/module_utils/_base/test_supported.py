# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is said of versions that were not tested."""

from __future__ import annotations

import sys
import types

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import supported


@pytest.mark.parametrize(
    ("version", "has_remark"),
    [
        *(("3.4.8", False), ("36.0.1", False), ("51.0.1", False), ("", False)),
        *(("3.4.7", True), ("2.8", True), ("52.0.0", True), ("52.0.0.dev1", True)),
    ],
)
def test_only_what_is_outside_of_the_range_is_told(
    monkeypatch: pytest.MonkeyPatch, version: str, has_remark: bool, reported: list
) -> None:
    monkeypatch.setitem(sys.modules, "cryptography", types.SimpleNamespace(__version__=version))
    supported.report_untested()
    assert len(reported) == has_remark
    assert all(f"cryptography {version} on a host" in message.cause for message in reported)


def test_this_python_is_supported_and_a_library_that_is_not_loaded_is_nothing(
    monkeypatch: pytest.MonkeyPatch, reported: list
) -> None:
    monkeypatch.delitem(sys.modules, "cryptography", raising=False)
    supported.report_untested()
    assert reported == []
