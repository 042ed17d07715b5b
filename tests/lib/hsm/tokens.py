# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Real PKCS#11 tokens in a directory, and the host side of modules running on them.

Each call runs in a separate process, as on a host, because a library reads its configuration from the environment
only once per process.
"""

from __future__ import annotations

import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from harness import prerequisites

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from hsm import token_process

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
NSS = "/usr/lib/x86_64-linux-gnu/libsoftokn3.so"
OPENCRYPTOKI = "/usr/lib/x86_64-linux-gnu/pkcs11/libopencryptoki.so"
TPM = "/usr/lib/x86_64-linux-gnu/pkcs11/libtpm2_pkcs11.so"

_CHILD = """
import importlib, json, sys
asked = json.load(sys.stdin)
base = "ansible_collections.keyops.lifecycle.plugins.module_utils."
module = importlib.import_module(base + asked["module"])
errors = importlib.import_module(base + "_base.errors")
tasks = importlib.import_module(base + "_module")
messages = importlib.import_module(base + "_base.messages")
try:
    with messages.collect() as collector:
        done = module.run(tasks.HostTask(asked["params"], asked["check"], asked["step"], asked["relay"]))
    answer = {name: getattr(done, name) for name in ("changed", "results", "diff", "relay", "extra")}
    answer["warnings"] = [message.format() for message in collector.reported]
except errors.KeyopsError as error:
    answer = {"error_class": type(error).__name__, "msg": str(error)}
print(json.dumps(answer))
"""

_STEP = """
import importlib, json, sys
asked = json.load(sys.stdin)
base = "ansible_collections.keyops.lifecycle.plugins.module_utils."
errors = importlib.import_module(base + "_base.errors")
tasks = importlib.import_module(base + "_module")
if asked["now"]:
    times = importlib.import_module(base + "_base.formats.times")
    times.now = lambda: times.parse(asked["now"])
try:
    with tasks.messages.collect(asked["accepted"]) as collector:
        done = importlib.import_module(asked["flow"]).run(tasks.HostTask(*asked["task"]))
    answer = done.__dict__
except errors.KeyopsError as error:
    answer = {"error_class": type(error).__name__, "msg": str(error), "remedies": error.remedy.steps}
answer["messages"] = [message.dump() for message in collector.reported]
print(json.dumps(answer))
"""


@dataclass
class Store:
    """A directory with the tokens of one PKCS#11 library.

    Attributes:
        library: The path of the PKCS#11 library.
        environment: The environment variables that the library needs.
        prefix: The command prefix that runs a program in the namespaces in which the library finds its token.
        stop: A function that kills the process behind the token, as if the token had been unplugged.
        seconds: The CPU time that the last call used.
    """

    folder: Path
    library: str
    environment: dict[str, str]
    pins: dict[str, str] = field(default_factory=dict)
    prefix: list[str] = field(default_factory=list)
    stop: Callable[[], None] = field(default=lambda: None)
    seconds: float = 0.0

    def uri(self, token: str = "", **parts: str) -> str:
        """Return the PKCS#11 URI of a token of this library. ``parts`` are further path attributes."""
        named = {"token": token, **parts} if token else parts
        path = ";".join(f"{name}={value}" for name, value in named.items())
        return f"pkcs11:{path}?module-path={self.library}"

    def call(
        self, flow: str, check: bool = False, step: str | None = None, relay: object = None, **params: object
    ) -> dict:
        """Run the Ansible module ``flow`` with these tokens, and return its result or its error's class and message.

        ``params`` are the module's options, and ``check`` selects check mode. The action plugin may call a module
        several times per task: ``step`` names the call (None for the default action), and ``relay`` is the data that
        the plugin would send with it.
        """
        return self.python(_CHILD, module=f"_tasks.{flow}", params=params, check=check, step=step, relay=relay)

    def step(self, flow: str, task: list, now: str = "") -> dict:
        """Run one step of a module in a new process with these tokens; return its result or error class and message.

        Args:
            flow: The full name of the Python module that implements the step.
            task: The module's options, the check mode flag, the step's name, and the data from the controller.
            now: The time at which that process's clock stands; empty for the real one.
        """
        answer = self.python(_STEP, flow=flow, task=task, now=now, accepted=messages.list_accepted())
        for members in answer.pop("messages"):
            messages.report(messages.Message.load(members))
        return answer

    def python(self, code: str, **inputs: object) -> dict:
        """Run code in a separate process with ``inputs`` as JSON on standard input, and parse its JSON output."""
        result = token_process.run(self.prefix, code, json.dumps(inputs), self._environment())
        self.seconds = result.seconds
        assert result.returncode == 0, (result.returncode, result.stderr)
        answer: dict = json.loads(result.stdout)
        return answer

    @contextmanager
    def process(self, command: list[str]) -> Iterator[subprocess.Popen[str]]:
        """Start a command in the library's environment, yield the process for line-based I/O, and then kill it."""
        with subprocess.Popen(
            [*self.prefix, *command],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=self._environment(),
            text=True,
            bufsize=1,  # With line buffering, nothing remains to be flushed to a process that has exited.
        ) as process:
            try:
                yield process
            finally:
                process.kill()

    def _environment(self) -> dict[str, str]:
        """Return the environment for a child process, with the PKCS#11 library's variables and this Python path."""
        # The child may be another version of Python, which has its own libraries.
        libraries = (sysconfig.get_path("stdlib"), sysconfig.get_path("purelib"))
        paths = os.pathsep.join(path for path in sys.path if path and not path.startswith(libraries))
        return {**os.environ, **self.environment, "PYTHONPATH": paths}

    def run(self, command: list[str], stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command with the environment and namespaces in which the PKCS#11 library finds these test tokens."""
        return subprocess.run(
            [*self.prefix, *command],
            input=stdin,
            env=self._environment(),
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )


def softhsm(folder: Path) -> Store:
    """Create a SoftHSM configuration that has no token yet."""
    prerequisites.require("softhsm2")
    (folder / "tokens").mkdir(parents=True)
    configuration = folder / "softhsm2.conf"
    configuration.write_text(f"directories.tokendir = {folder}/tokens\nobjectstore.backend = file\nlog.level = ERROR\n")
    return Store(folder, SOFTHSM, {"SOFTHSM2_CONF": str(configuration)})


def create_card(folder: Path, keys: dict[str, Path]) -> Store:
    """Return a new SoftHSM token with the label ``card``, into which the key files are imported under these labels."""
    card = softhsm(folder)
    card.pins = new_pins()
    pin = ["--pin", card.pins["pin"]]
    command = ["softhsm2-util", "--init-token", "--free", "--label", "card", "--so-pin", card.pins["so_pin"]]
    assert card.run([*command, *pin]).returncode == 0

    for number, (label, path) in enumerate(keys.items(), 1):
        target = ["--token", "card", "--label", label, "--id", f"0{number}"]
        result = card.run(["softhsm2-util", "--import", str(path), *target, *pin])
        assert result.returncode == 0, result.stderr
    return card


def nss(folder: Path) -> Store:
    """Create an NSS database, which acts as a token, with a user PIN."""
    prerequisites.require("libnss3", "libnss3-tools")
    folder.mkdir(parents=True)
    pin = secrets.token_hex(8)
    (folder / "pin").write_text(pin + "\n")
    subprocess.run(["certutil", "-N", "-d", f"sql:{folder}", "-f", folder / "pin"], check=True, capture_output=True)
    parameters = f"configdir='sql:{folder}' certPrefix='' keyPrefix='' secmod='secmod.db' flags="
    return Store(folder, NSS, {"NSS_LIB_PARAMS": parameters}, {"pin": pin})


@contextmanager
def opencryptoki(folder: Path) -> Iterator[Store]:
    """Start a private ``pkcsslotd`` and yield openCryptoki's uninitialized soft token. This requires root.

    The daemon and the library use fixed paths and System V shared memory. They therefore run in separate namespaces, in
    which those paths are directories of the test. Temporary files remain visible there, even if they are in /dev/shm.
    """
    prerequisites.require("root", "opencryptoki", "opensc", "procps")
    temporary = tempfile.gettempdir()
    for name in ("lib", "run"):
        (folder / name).mkdir(parents=True)
    script = " && ".join(
        [
            f"mount --bind {folder}/run /run",
            f"mount --bind {folder}/lib /var/lib/opencryptoki",
            f"mount --bind {temporary} /mnt",
            "mount -t tmpfs tmpfs /dev/shm",
            f"mkdir -p {temporary}",
            f"mount --bind /mnt {temporary}",
            "mkdir -p /var/lib/opencryptoki/swtok/TOK_OBJ /run/lock/opencryptoki/swtok",
            "chgrp -R pkcs11 /var/lib/opencryptoki /run/lock/opencryptoki",
            "pkcsslotd",
        ]
    )
    script += "; sleep infinity & wait"  # As PID 1, the shell reaps processes that have exited.
    command = ["unshare", "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-c", script]
    with running(command, folder / "daemon.log") as process:
        wait_for((folder / "run" / "pkcsslotd.socket").exists, process, folder / "daemon.log")
        inside = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()[0]
        enter = ["nsenter", "--target", inside, "--mount", "--ipc", "--pid"]
        # Debian's libitm, which the library uses, reads a pointer from uninitialized memory, which must be zero.
        store = Store(folder, OPENCRYPTOKI, {"MALLOC_PERTURB_": "255"}, prefix=enter)
        store.stop = lambda: _stop_slot_daemon(enter)
        yield store


def _stop_slot_daemon(enter: list[str]) -> None:
    """Kill openCryptoki's ``pkcsslotd`` and wait until it exits.

    ``enter`` is the nsenter command for its PID namespace, in which it is the only process of that name.
    """

    def has_exited() -> bool:
        """Return whether ``pkcsslotd`` no longer runs in the test's PID namespace."""
        result = subprocess.run([*enter, "pgrep", "-x", "pkcsslotd"], stdout=subprocess.DEVNULL, check=False)
        return result.returncode == 1

    subprocess.run([*enter, "pkill", "-KILL", "-x", "pkcsslotd"], check=True)
    wait_for(has_exited)


@contextmanager
def tpm(folder: Path) -> Iterator[Store]:
    """Start an emulated TPM 2.0 (swtpm), and yield the configuration of its PKCS#11 library, which has no token yet.

    Its resource manager (tpm2-abrmd) runs on a private D-Bus, and its state is in ``folder``.
    """
    prerequisites.require(
        "swtpm", "tpm2-abrmd", "dbus", "libtpm2-pkcs11-1", "libtss2-tcti-swtpm0", "libtss2-tcti-tabrmd0"
    )
    for name in ("state", "store"):
        (folder / name).mkdir(parents=True)
    port = _find_two_free_ports()
    bus = folder / "bus"
    swtpm = ["swtpm", "socket", "--tpm2", "--tpmstate", f"dir={folder}/state", "--flags", "not-need-init,startup-clear"]
    swtpm += ["--server", f"type=tcp,port={port},disconnect", "--ctrl", f"type=tcp,port={port + 1}"]
    address = f"unix:path={bus}"
    environment = {
        "DBUS_SESSION_BUS_ADDRESS": address,
        "TPM2_PKCS11_TCTI": "tabrmd:bus_type=session",
        "TPM2_PKCS11_STORE": str(folder / "store"),
        "TPM2_PKCS11_LOG_LEVEL": "0",
        "TSS2_LOG": "all+none",
    }
    with ExitStack() as stack:
        chip = stack.enter_context(running(swtpm, folder / "swtpm.log"))
        wait_for(lambda: _is_port_open(port), chip, folder / "swtpm.log")
        dbus = ["dbus-daemon", "--session", "--nofork", "--nopidfile", f"--address={address}"]
        started = stack.enter_context(running(dbus, folder / "dbus.log"))
        wait_for(bus.exists, started, folder / "dbus.log")
        broker = ["tpm2-abrmd", "--session", "--allow-root", f"--tcti=swtpm:host=127.0.0.1,port={port}"]
        service = stack.enter_context(running(broker, folder / "abrmd.log", environment))
        query = ["dbus-send", f"--bus={address}", "--print-reply", "--dest=org.freedesktop.DBus", "/"]
        query += ["org.freedesktop.DBus.NameHasOwner", "string:com.intel.tss2.Tabrmd"]
        wait_for(
            lambda: "true" in subprocess.run(query, capture_output=True, text=True, check=False).stdout,
            service,
            folder / "abrmd.log",
        )
        yield Store(folder, TPM, environment, stop=chip.kill)


@contextmanager
def running(
    command: list[str], log: Path, environment: dict[str, str] | None = None
) -> Iterator[subprocess.Popen[bytes]]:
    """Start a command that writes its output to ``log``, yield the process, and kill it afterwards."""
    with log.open("wb") as output:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env={**os.environ, **(environment or {})}
        )
    try:
        yield process
    finally:
        process.send_signal(signal.SIGKILL)
        process.wait(timeout=600)


def wait_for(
    ready: Callable[[], bool], process: subprocess.Popen[bytes] | None = None, log: Path | None = None
) -> None:
    """Wait until ``ready`` returns true. Fail with the log's text if the process exits or ten minutes pass."""
    deadline = time.monotonic() + 600
    while not ready():
        exited = process is not None and process.poll() is not None
        assert not exited and time.monotonic() < deadline, log.read_text() if log else "it does not come"
        time.sleep(0.05)


def _is_port_open(port: int) -> bool:
    """Return whether a loopback TCP port accepts connections."""
    with socket.socket() as connection:
        return connection.connect_ex(("127.0.0.1", port)) == 0


def _find_two_free_ports() -> int:
    """Return the first of two consecutive free TCP ports, which the TPM emulator needs for commands and for control."""
    for _attempt in range(50):
        # This range is below the system's ephemeral ports.
        port = secrets.choice(range(10_000, 32_000))
        with (
            suppress(OSError),
            socket.create_server(("127.0.0.1", port)),
            socket.create_server(("127.0.0.1", port + 1)),
        ):
            return port
    raise AssertionError("no two free ports")


def new_pins() -> dict[str, str]:
    """Generate a user PIN and a security officer PIN. openCryptoki accepts at most 8 characters."""
    return {"pin": secrets.token_hex(4), "so_pin": secrets.token_hex(4)}
