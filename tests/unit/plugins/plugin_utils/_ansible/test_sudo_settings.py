# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""sudo's input log is a problem only for a host that receives secrets."""

import pytest
from guarded.bench import Bench
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_problems, sudo_settings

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
        ({"keyops_keys__shop": [{"key": "/a.key", "passphrase": "secret"}]}, "sudo-logs-secrets"),
        ({"keyops_keys": [{"key": "/a.key"}], "keyops_vault": {"log_signing_key_passphrase": "x"}}, "sudo-logs-input"),
    ],
)
def test_the_input_log_is_reported_until_the_account_is_exempt(variables: dict, expected: str) -> None:
    message = sudo_settings.find_input_log(LISTING.format(settings="log_input"), variables)

    assert message.id == expected and "'Defaults:ops !log_input'" in message.remedy.text
    assert sudo_settings.find_input_log(LISTING.format(settings="log_input, !log_input"), variables) is None


def test_only_the_first_call_with_a_secret_asks_for_the_settings() -> None:
    with_secret = [{"step": "batch"}, {"calls": [{"keys": [{"key": "/a.key", "passphrase": "x"}]}]}]

    assert not sudo_settings.claim_check("web1", "web1", [{"keys": [{"key": "/a.key", "passphrase": None}]}, None])
    assert [sudo_settings.claim_check("web1", "web1", with_secret) for _call in range(2)] == [True, False]
    assert sudo_settings.claim_check("web1", "ca1", [{"key_pin": "1234"}, None])


def test_a_logged_call_is_a_problem_even_if_its_messages_are_discarded() -> None:
    with messages.hold():
        sudo_settings.report_input_log(LISTING.format(settings="log_input"), "web1", "ca1")
        sudo_settings.report_input_log(LISTING.format(settings="log_input, !log_input"), "web2", "web2")
    with messages.collect([{"id": "sudo-logs-secrets", "place": "", "key_id": ""}]):
        sudo_settings.report_input_log(LISTING.format(settings="log_input"), "web3", "web3")

    [problem] = run_problems.read()
    assert (problem.host, problem.id, problem.place) == ("web1", "sudo-logs-secrets", "ca1")


def test_a_host_with_secrets_fails_the_run_until_its_account_is_exempt(tmp_path) -> None:
    bench = Bench(tmp_path)
    settings = ["log_input"]
    keys = [bench.declare(passphrase="a long passphrase")]

    def check_sudo(variables: dict) -> problem_ends.Verdict:
        listing = LISTING.format(settings=", ".join(settings))
        return bench.judge("_check_sudo", {"stdout": listing}, {"keyops_keys": keys, **variables})

    problem_ends.check("sudo-logs-secrets", check_sudo, "!log_input", lambda _problem: settings.append("!log_input"))
