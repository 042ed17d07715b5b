# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rows of the table of checks in docs/reference/policy.md, from the guards that the actions declare."""

from __future__ import annotations

from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards


def list_checks() -> Iterator[list[str]]:
    """Yield each check's subject, rules, effect and exceptions, in the order of guards.py."""
    for check in vars(guards).values():
        if isinstance(check, guards.PolicyCheck):
            rules = ", ".join(f"`{rule}`" for rule in check.rules)
            yield [check.subject, rules, "refused" if check.refuses else "a warning", check.exceptions]
