# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The remedy for an absent CA follows Ansible's message as a sentence of its own."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import absent_cas


@pytest.mark.parametrize("ending", ["", ".", ":", ": \r\n"])
def test_remedy_follows_one_full_stop(ending):
    message = absent_cas.add_remedy(Failure(f"waiting for a prompt{ending}", "HostError"), {}).message
    assert message.startswith("waiting for a prompt. Remedy: Make the CA's host available")
    assert message.endswith(f"run again. {absent_cas.OPTION_HINT}")
