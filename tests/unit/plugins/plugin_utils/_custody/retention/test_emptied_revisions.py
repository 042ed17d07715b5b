# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A later revision, which an archiver can forge, exempts no existing share from a change of agents."""

from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention.obsolete_archives import is_emptied

AGENT = "0" * 64


def build_revision(number, sealed_key="sealed", **shares_by_group):
    """Each digit stands for one share."""
    groups = []
    for name, digits in shares_by_group.items():
        agents = [SimpleNamespace(agent_id=AGENT, share=digit * 64) for digit in digits]
        groups.append(SimpleNamespace(name=name, agents=agents))
    return SimpleNamespace(number=number, sealed_key=sealed_key, groups=groups)


@pytest.mark.parametrize(
    ("other", "missing", "expected"),
    [
        (build_revision(3, office="56", notary="34"), "12", True),
        (build_revision(3, office="56", notary="34"), "1", False),
        (build_revision(3, office="56", notary="34"), "125", False),
        (build_revision(3, office="56", notary="78"), "12", False),
        (build_revision(3, notary="34"), "12", False),
        (build_revision(3, "another", office="56", notary="34"), "12", False),
        (build_revision(1, office="56", notary="34"), "12", False),
    ],
)
def test_only_a_group_without_any_share_is_left_to_a_complete_successor(other, missing, expected):
    revision = build_revision(2, office="12", notary="34")
    missing_paths = {paths.share(AGENT, digit * 64) for digit in missing}
    assert is_emptied(revision, [revision, other], missing_paths) is expected
