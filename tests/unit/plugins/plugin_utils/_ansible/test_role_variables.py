# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A role's variables are evaluated as a task's options are, and an error quotes none of their values."""

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.role_variables import RoleVariables


def read_keys(algorithm):
    item = {"key": "/a.key", "passphrase": "a literal secret", "algorithm": trust_as_template(algorithm)}
    return RoleVariables(Templar(DataLoader()), {"keyops_keys": [item]}).read("keyops_keys")


def test_an_omitted_member_is_left_out():
    assert read_keys("{{ omit }}") == [{"key": "/a.key", "passphrase": "a literal secret"}]


@pytest.mark.parametrize("algorithm", ["{{ typo }}", "{{ {}.typo }}", "{{ 'rsa' | typo }}"])
def test_a_failed_template_does_not_reveal_the_other_members(algorithm):
    with pytest.raises(OptionError, match=r"^keyops_keys: .*typo") as caught:
        read_keys(algorithm)
    assert "literal secret" not in str(caught.value)
