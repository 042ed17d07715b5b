# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lookup ``vault`` in a real play: what it evaluates, what it returns, and what it refuses."""

from __future__ import annotations

import json
from pathlib import Path

from plays import story
from plays.local_play import Controller

SECRET = "not-for-the-output"
LOGINS = {
    "archiver": {"auth_method": "approle", "role_id": "{{ 'archiver-role-id' }}", "secret_id": "{{ omit }}"},
    "restorer": {"role_id": SECRET, "secret_id": "{{ absent }}"},
    "auditor": {"role_id": SECRET, "secret_id": "{{ lookup('ansible.builtin.file', playbook_dir ~ '/absent') }}"},
}
VAULT = {"mount": "m", "auth_method": "{{ overridden }}", "logins": "{{ team_logins }}"}
#: The duty, keyops_vault, and the result.
ACCEPTED = [
    ("archiver", "{{ team_vault }}", {"mount": "m", "auth_method": "approle", "role_id": "archiver-role-id"}),
    ("auditor", {"mount": "m", "logins": {"auditor": {}}}, {"mount": "m"}),
    ("migrator", VAULT, {"mount": "officer"}),
    ("migrator", {"mount": "m"}, {"mount": "m"}),
    ("archiver", "{{ omit }}", "unset"),
]
#: The duty, keyops_vault, and a part of the message.
REFUSED = [
    ("restorer", {"logins": LOGINS}, "logins.restorer.secret_id: it uses an undefined value ('absent' is undefined)"),
    ("auditor", {"logins": LOGINS}, "logins.auditor.secret_id: a lookup failed"),
    ("auditor", {"logins": {"auditor": {"token": SECRET + "{{ ! }}"}}}, "token: its template is invalid"),
    ("auditor", {"token": "{{ lookup('env', 'UNSET_TOKEN', default=undef()) }}"}, "token: it uses an undefined value"),
    ("auditor", "{{ team_logins.restorer | combine({}) }}", "keyops_vault: "),
    ("auditor", {"token": SECRET, "logins": {"archiver": {}}}, "logins.auditor: is missing"),
    ("auditor", {"logins": {"auditer": {}}}, "logins.auditer: there is no such duty"),
    ("auditor", {"logins": {"auditor": {}, "migrator": {}}}, "move this one to keyops_officer_vault"),
    ("auditor", {"logins": {"auditor": {}, "destroyer": {}}}, "move this one to keyops_destroyer_vault"),
    ("auditor", {"logins": {"auditor": {f"token:{SECRET}": None}}}, "a login accepts only"),
    ("auditor", {"logins": {"auditor": SECRET}}, "logins.auditor: it must be a dictionary"),
    ("auditor", {"logins": [SECRET]}, "logins: it must be a dictionary"),
    ("destroyer", VAULT, "that login in keyops_destroyer_vault"),
    ("agent", VAULT, "is not a valid duty"),
    ("officer", VAULT, "is not a valid duty"),
    ("auditor", None, "keyops_vault is undefined"),
]


def build_refused_task(option: str, vault: object) -> dict:
    arguments = {"vault": option}
    return {"keyops.lifecycle.lifecycle_log_info": arguments, "vars": {"keyops_vault": vault}, "ignore_errors": True}


def test_only_the_selected_login_is_evaluated(tmp_path: Path) -> None:
    tasks = []
    for duty, vault, expected in ACCEPTED:
        condition = f"lookup('keyops.lifecycle.vault', '{duty}', default='unset') == expected"
        variables = {"keyops_vault": vault, "expected": expected}
        tasks.append({"ansible.builtin.assert": {"that": condition}, "vars": variables})
    for duty, vault, _message in REFUSED:
        tasks.append(build_refused_task(f"{{{{ lookup('keyops.lifecycle.vault', '{duty}') }}}}", vault))
    tasks.append(build_refused_task("{{ keyops_vault }}", {"logins": {"auditor": {"token": SECRET}}}))
    play = {
        "hosts": "all",
        "gather_facts": False,
        "vars": {"team_logins": LOGINS, "team_vault": VAULT, "keyops_officer_vault": {"mount": "officer"}},
        "roles": [
            {"role": "keyops.lifecycle.archive", "vars": {"keyops_vault": VAULT}},
            {"role": "keyops.lifecycle.archive", "keyops_vault": {"path": str(tmp_path / "vault.db")}},
        ],
        "tasks": tasks,
    }
    playbook = tmp_path / "play.json"
    playbook.write_text(json.dumps([play], indent=1))

    host = story.Machine("web1", tmp_path, tmp_path / "vault.db")
    output = Controller(tmp_path).start_file(host, playbook, "-vvvv").finish()

    messages = [message for _duty, _vault, message in REFUSED]
    messages.append("vault.logins: a module takes a single login. Only keyops_vault may have logins")
    for message, failure in zip(messages, output.split("\nfatal: ")[1:], strict=True):
        assert message in failure.partition("...ignoring")[0]
    assert SECRET not in output
