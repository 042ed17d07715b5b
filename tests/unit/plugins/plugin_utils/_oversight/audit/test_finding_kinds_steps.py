# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of a kind of finding agree with the text of its remedy."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import finding_kinds, finding_steps


def test_each_step_has_its_words_in_the_remedy():
    for kind in finding_kinds.KINDS:
        assert all(step["text"] in kind.remedy for step in kind.list_steps()), kind.slug
        assert kind.offers_acceptance == (finding_steps.ACCEPT["text"] in kind.remedy), kind.slug
