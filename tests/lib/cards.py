# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Smart cards for tests: the real pcscd and OpenSC of Debian, with an emulated card in the reader. Needs root.

Each reader has network and mount namespaces of its own, so that many run at once and nobody else's pcscd is touched.
Whoever talks to a card finds its pcscd by ``Store.environment``, and needs no namespace.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import prerequisites
import tokens

OPENSC = "/usr/lib/x86_64-linux-gnu/opensc-pkcs11.so"
YKCS11 = "/usr/lib/x86_64-linux-gnu/libykcs11.so.2"
#: Of vpcd, as Debian sets it up.
_PORT = "35963"
_START = """
ip link set lo up
mount -t tmpfs none /run && mkdir /run/pcscd && mount --bind "$1/run" /run/pcscd
"$2" "$3" "$1/card" "$4" &
exec pcscd --foreground --info --config "$1/reader.conf"
"""
#: Debian's file for vpcd; Yubico's library takes readers of this name only.
_READER = """FRIENDLYNAME "Yubico YubiKey"
DEVICENAME   /dev/null:0x8C7B
LIBPATH      /usr/lib/pcsc/drivers/serial/libifdvpcd.so
CHANNELID    0x8C7B
"""


@contextmanager
def _inserted(directory: Path, kind: str, environment: dict[str, str] | None = None) -> Iterator[tokens.Store]:
    """A card of this kind in a reader of its own; its content is in the folder, and stays there."""
    prerequisites.require("root", "iproute2", "pcscd", "vsmartcard-vpcd", "opensc", "opensc-pkcs11")
    (directory / "run").mkdir(parents=True, exist_ok=True)
    (directory / "reader.conf").write_text(_READER)

    program = Path(__file__).with_name(f"card_{kind}.py")
    command = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", _START, "sh"]
    command += [str(directory), sys.executable, str(program), _PORT]
    log = directory / "reader.log"
    with tokens.running(command, log, environment) as process:
        tokens.wait_for(lambda: "Card ATR" in log.read_text(errors="replace"), process, log)
        client_environment = {"PCSCLITE_CSOCK_NAME": str(directory / "run" / "pcscd.comm")}
        yield tokens.Store(directory, OPENSC, client_environment)


@contextmanager
def myeid(folder: Path, label: str = "anna", **environment: str) -> Iterator[tokens.Store]:
    """A MyEID-like card with this label, set up as its maker's manual says: one PIN for all keys."""
    new = not (folder / "card").exists()
    with _inserted(folder, "myeid", environment) as store:
        store.pins = {"pin": "1234", "so_pin": "12345678"}
        if new:
            officer = ["--so-pin", store.pins["so_pin"]]
            puk = ["--puk", store.pins["so_pin"]]
            for arguments in (
                ["--create-pkcs15", *officer, "--so-puk", store.pins["so_pin"], "--label", label],
                ["--store-pin", "--auth-id", "01", "--label", "PIN", "--pin", store.pins["pin"], *puk, *officer],
                ["--finalize"],
            ):
                done = store.run(["pkcs15-init", *arguments])
                assert done.returncode == 0, done.stderr
        yield store


@contextmanager
def pulled_out(store: tokens.Store, changes: int) -> Iterator[Callable[[], int]]:
    """The card leaves its reader after so many changes of its content, and is back in it afterwards.

    Yields how many of the changes are left.
    """
    pull = store.folder / "card.pull"
    pull.write_text(str(changes))
    try:
        yield lambda: int(pull.read_text())
    finally:
        pull.unlink()
        slots = ["pkcs11-tool", "--module", store.library, "--list-token-slots"]
        while "token label" not in store.run(slots).stdout:
            time.sleep(0.05)


@contextmanager
def openpgp(folder: Path) -> Iterator[tokens.Store]:
    """An OpenPGP card without keys."""
    with _inserted(folder, "openpgp") as store:
        store.pins = {"pin": "123456", "so_pin": "12345678"}
        yield store


@contextmanager
def piv(folder: Path) -> Iterator[tokens.Store]:
    """A PIV card as a YubiKey is one, with the three keys and certificates that its owner got it with."""
    prerequisites.require("root", "ykcs11")
    with _inserted(folder, "piv") as store:
        store.pins = {"pin": "123456"}
        yield store
