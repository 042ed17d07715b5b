# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Smart cards for tests: Debian's real pcscd and OpenSC, with an emulated card in the reader. This requires root.

Each reader has its own network and mount namespaces, so that many can run at once and no other pcscd is affected.
A client finds the card's pcscd through ``Store.environment``, and needs no namespace.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from harness import prerequisites

from hsm import tokens

OPENSC = "/usr/lib/x86_64-linux-gnu/opensc-pkcs11.so"
YKCS11 = "/usr/lib/x86_64-linux-gnu/libykcs11.so.2"
#: The port of vpcd in Debian's configuration.
_PORT = "35963"
_START_SCRIPT = """
ip link set lo up
mount -t tmpfs none /run && mkdir /run/pcscd && mount --bind "$1/run" /run/pcscd
"$2" "$3" "$1/card" "$4" &
exec pcscd --foreground --info --config "$1/reader.conf"
"""
#: Debian's configuration of vpcd, with the only reader name that Yubico's library accepts.
_READER_CONFIGURATION = """FRIENDLYNAME "Yubico YubiKey"
DEVICENAME   /dev/null:0x8C7B
LIBPATH      /usr/lib/pcsc/drivers/serial/libifdvpcd.so
CHANNELID    0x8C7B
"""


@contextmanager
def _insert_card(directory: Path, kind: str, environment: dict[str, str] | None = None) -> Iterator[tokens.Store]:
    """Start the smart card emulator of this kind in a new virtual reader, and yield its PKCS#11 configuration.

    The card's content persists in ``directory``. ``environment`` has additional variables for the emulator.
    """
    prerequisites.require("root", "iproute2", "pcscd", "vsmartcard-vpcd", "opensc", "opensc-pkcs11")
    (directory / "run").mkdir(parents=True, exist_ok=True)
    (directory / "reader.conf").write_text(_READER_CONFIGURATION)

    program = Path(__file__).with_name(f"card_{kind}.py")
    command = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", _START_SCRIPT, "sh"]
    command += [str(directory), sys.executable, str(program), _PORT]
    log = directory / "reader.log"
    with tokens.running(command, log, environment) as process:
        tokens.wait_for(lambda: "Card ATR" in log.read_text(errors="replace"), process, log)
        client_environment = {"PCSCLITE_CSOCK_NAME": str(directory / "run" / "pcscd.comm")}
        yield tokens.Store(directory, OPENSC, client_environment)


@contextmanager
def myeid(folder: Path, label: str = "anna", **environment: str) -> Iterator[tokens.Store]:
    """Start an emulated smart card of the model MyEID, with its state in ``folder``; yield its PKCS#11 configuration.

    A new card is initialised as the vendor's manual describes, with this token label and one PIN for all keys.
    ``environment`` has additional variables for the emulator.
    """
    new = not (folder / "card").exists()
    with _insert_card(folder, "myeid", environment) as store:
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
    """Remove the card from its reader after this number of changes to its content, and reinsert it after the block.

    Yields:
        A function that returns the number of changes that remain until the removal.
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
    """Provide an emulated OpenPGP card without keys."""
    with _insert_card(folder, "openpgp") as store:
        store.pins = {"pin": "123456", "so_pin": "12345678"}
        yield store


@contextmanager
def piv(folder: Path) -> Iterator[tokens.Store]:
    """Provide an emulated PIV card that resembles a YubiKey and already has three keys with certificates."""
    prerequisites.require("root", "ykcs11")
    with _insert_card(folder, "piv") as store:
        store.pins = {"pin": "123456"}
        yield store
