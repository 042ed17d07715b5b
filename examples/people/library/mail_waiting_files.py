# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An Ansible module that mails each file of waiting.json to its owner, and then deletes it.

A file is deleted only once the relay has accepted it. A run that is killed between the two sends that file again.
"""

from __future__ import annotations

import fcntl
import json
import os
import smtplib
import ssl
from email.headerregistry import Address
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from pathlib import Path
from typing import Any

from ansible.module_utils.basic import AnsibleModule

TIMEOUT_SECONDS = 60
MAX_RELAY_FAILURES = 2
#: The relay has answered, and may accept the next message.
REFUSALS = (smtplib.SMTPRecipientsRefused, smtplib.SMTPSenderRefused, smtplib.SMTPDataError)
OPTIONS = {
    "table": {"type": "path", "required": True},
    "relay": {"required": True},
    "port": {"type": "int", "required": True},
    "sender": {"required": True},
    "subject": {"required": True},
    "body": {"required": True},
}


class RelayError(Exception):
    """The relay is unreachable, silent or untrusted."""


def send(file: Path, address: str, options: dict[str, Any]) -> None:
    """Mail a file to one address, over verified TLS. The person's name is in no header."""
    mailbox, domain = address.rsplit("@", 1)
    recipient = Address(username=mailbox, domain=domain)
    message = EmailMessage()
    message["From"] = options["sender"]
    message["To"] = recipient
    message["Subject"] = options["subject"]
    message["Date"] = formatdate()
    message["Message-ID"] = make_msgid()
    message.set_content(options["body"])
    message.add_attachment(file.read_bytes(), maintype="application", subtype="x-pkcs12", filename=file.name)
    try:
        with smtplib.SMTP(options["relay"], options["port"], timeout=TIMEOUT_SECONDS) as relay:
            relay.starttls(context=ssl.create_default_context())
            relay.send_message(message, to_addrs=[recipient.addr_spec])
    except REFUSALS:
        raise
    except OSError as error:
        raise RelayError(error) from error


def list_waiting(table: Path) -> list[tuple[Path, str]]:
    """Return each file with its address, unless it was taken after the table was written."""
    waiting = []
    for delivery in json.loads(table.read_bytes()):
        waiting += [(file, delivery["email"]) for file in map(Path, delivery["files"]) if file.exists()]
    return waiting


def main() -> None:
    module = AnsibleModule(OPTIONS, supports_check_mode=True)
    table = Path(module.params["table"])
    if not table.exists():  # before the first delivery
        module.exit_json(changed=False, mailed=[])
    fcntl.flock(os.open(table.parent, os.O_RDONLY), fcntl.LOCK_EX)  # a second run waits until this one exits

    mailed = []
    problems = []
    relay_failures = 0  # in a row
    waiting = list_waiting(table)
    while waiting and relay_failures < MAX_RELAY_FAILURES:
        file, address = waiting.pop(0)
        try:
            if not module.check_mode:
                send(file, address, module.params)
                file.unlink()
            mailed.append(file.name)
            relay_failures = 0
        except RelayError as error:
            problems.append(f"{file.name}: {error}")
            relay_failures += 1
        except (OSError, ValueError) as error:
            problems.append(f"{file.name}: {error}")

    if waiting:
        problems.append(f"{len(waiting)} more were not tried. Check the relay {module.params['relay']}")
    if problems:
        module.fail_json("These files wait for the next run: " + "; ".join(problems), changed=bool(mailed))
    module.exit_json(changed=bool(mailed), mailed=mailed)


if __name__ == "__main__":
    main()
