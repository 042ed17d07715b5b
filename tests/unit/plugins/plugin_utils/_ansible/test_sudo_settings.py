# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""sudo's input log is a problem only for a host that receives secrets."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import sudo_settings

LISTING = """Matching Defaults entries for ops on web1:
    env_reset, {settings}

User ops may run the following commands on web1:
    (ALL) NOPASSWD: ALL
"""


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({"keyops_keys": [{"key": "/a.key", "passphrase": "{{ undefined }}"}]}, "sudo-logs-secrets"),
        ({"keyops_tokens": "{{ tokens }}", "tokens": [{"so_pin": "12345678"}]}, "sudo-logs-secrets"),
        ({"keyops_keys__shop": {"role": "shop"}}, "sudo-logs-secrets"),
        ({"keyops_keys": [{"key": "/a.key"}], "keyops_vault": {"log_signing_key_passphrase": "x"}}, "sudo-logs-input"),
    ],
)
def test_the_input_log_is_reported_until_the_account_is_exempt(variables: dict, expected: str) -> None:
    message = sudo_settings.find_input_log(LISTING.format(settings="log_input"), variables)

    assert message.id == expected and "'Defaults:ops !log_input'" in message.remedy.text
    assert sudo_settings.find_input_log(LISTING.format(settings="log_input, !log_input"), variables) is None
