# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operate a real Thunderbird through Marionette, its remote control. The actions are in thunderbird.js."""

from __future__ import annotations

import itertools
import json
import socket
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from vaults.openbao_cluster import wait

from mail_office.office import Office
from mail_office.servers import LDAP_BASE, LDAP_URL, serve

_PORTS = itertools.count(2828)
#: An account that never polls, and no first-run pages. Nothing here concerns certificates.
_PREFERENCES = {
    "mail.accountmanager.accounts": "account1,account2",
    "mail.accountmanager.defaultaccount": "account1",
    "mail.accountmanager.localfoldersserver": "server2",
    "mail.account.account1.server": "server1",
    "mail.account.account1.identities": "id1",
    "mail.account.account2.server": "server2",
    "mail.server.server1.type": "pop3",
    "mail.server.server1.hostname": "127.0.0.1",
    "mail.server.server1.userName": "user",
    "mail.server.server1.login_at_startup": False,
    "mail.server.server1.check_new_mail": False,
    "mail.server.server2.type": "none",
    "mail.server.server2.hostname": "Local Folders",
    "mail.server.server2.userName": "nobody",
    "mail.identity.id1.valid": True,
    "mail.identity.id1.smtpServer": "smtp1",
    "mail.smtpservers": "smtp1",
    "mail.smtpserver.smtp1.hostname": "127.0.0.1",
    "mail.smtpserver.smtp1.port": 25,
    "mail.smtpserver.smtp1.authMethod": 1,
    "mail.shell.checkDefaultClient": False,
    "mailnews.start_page.enabled": False,
    "datareporting.policy.dataSubmissionEnabled": False,
    "network.manage-offline-status": False,
    "remote.prefs.recommended": False,  # or Marionette would change security settings
}


def start_display(office: Office) -> None:
    """Start an X server that has no socket or lock file outside the network namespace."""
    command = ["Xvfb", ":0", "-nolock", "-noreset", "-nolisten", "unix", "-listen", "tcp"]
    office.cleanup.enter_context(serve(command, 6000, office.home / "display"))


class Thunderbird:
    """A running Thunderbird with a new profile, which has only an account and the directory's address."""

    def __init__(self, office: Office, device: str, address: str) -> None:
        self.address = address
        self._office = office
        self._home = office.home / device
        self._port = next(_PORTS)
        self._running = office.cleanup.enter_context(ExitStack())
        preferences = {**_PREFERENCES, "mail.identity.id1.useremail": address, "marionette.port": self._port}
        lines = [f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in preferences.items()]
        (self._home / "profile").mkdir(parents=True)
        (self._home / "profile/prefs.js").write_text("".join(lines))
        self._start()
        self.perform("useDirectory", f"{LDAP_URL}/{LDAP_BASE}??sub?(objectclass=*)")

    def restart(self) -> None:
        """Quit and start again, which clears the cached OCSP answers."""
        self._run_session(("Marionette:Quit", {}))
        wait(lambda: self._process.poll() is not None, "Thunderbird does not quit")
        self._start()

    def send(self, recipient: str, text: str) -> bytes:
        """Send a signed and encrypted message, and return it as the server received it."""
        self.perform("send", recipient, text)
        (message,) = self._office.sink.mailboxes.pop(recipient)
        return message

    def read(self, message: bytes) -> dict[str, str]:
        """Open a message, and return its ``text`` and the status of its ``signature`` and ``encryption``."""
        return self.perform("read", message.decode())

    def perform(self, action: str, *arguments: object) -> Any:
        """Call an action of thunderbird.js, and return its result."""
        signal = self._home / "start"
        answer = self._home / "answer.json"
        signal.unlink(missing_ok=True)
        answer.unlink(missing_ok=True)
        script = Path(__file__).with_suffix(".js").read_text()
        call = {"script": script, "sandbox": "system", "args": [action, arguments, str(signal), str(answer)]}
        self._run_session(
            ("Marionette:SetContext", {"value": "chrome"}),
            ("WebDriver:ExecuteScript", call),
            ("WebDriver:DeleteSession", {}),
        )
        signal.touch()  # an open session would dismiss the action's dialogs
        wait(answer.exists, f"Thunderbird does not finish {action}")
        outcome = json.loads(answer.read_bytes())
        assert "error" not in outcome, f"{action}: {outcome['error']}"
        return outcome.get("result")

    def _start(self) -> None:
        command = ["thunderbird", "--marionette", "--remote-allow-system-access", "--no-remote"]
        command += ["--profile", self._home / "profile"]
        self._process = self._running.enter_context(serve(command, self._port, self._home, DISPLAY="127.0.0.1:0"))

    def _run_session(self, *commands: tuple[str, dict[str, object]]) -> None:
        """Send commands in a new session. Each packet is its length, a colon and JSON."""
        with socket.create_connection(("127.0.0.1", self._port), 300) as connection, connection.makefile("rb") as file:

            def receive() -> Any:
                length = b""
                while (digit := file.read(1)).isdigit():
                    length += digit
                return json.loads(file.read(int(length)))

            receive()  # the greeting
            for number, command in enumerate([("WebDriver:NewSession", {}), *commands]):
                packet = json.dumps([0, number, *command])
                connection.sendall(f"{len(packet)}:{packet}".encode())
                _kind, _number, error, _result = receive()
                assert error is None, error
