# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Drive Debian's Chromium with the DevTools protocol over a pipe, which needs neither a port nor a library."""

from __future__ import annotations

import base64
import fcntl
import json
import os
import select
import subprocess
import time
from pathlib import Path
from typing import Any

from harness import prerequisites

_TIMEOUT = 300.0


def _create_pipe() -> tuple[int, int]:
    """Create a pipe whose file descriptors are not 3 and 4, which the browser needs."""
    descriptors = os.pipe()
    moved = [fcntl.fcntl(descriptor, fcntl.F_DUPFD_CLOEXEC, 10) for descriptor in descriptors]
    for descriptor in descriptors:
        os.close(descriptor)
    return moved[0], moved[1]


class Browser:
    """A headless browser with one page, whose errors and HTTP requests it records.

    Attributes:
        errors: The exceptions of scripts and the errors logged to the console, which include blocked scripts.
        requests: Every URL that the page requested.
    """

    def __init__(self, folder: Path) -> None:
        """Start headless Chromium with its profile in ``folder``, and attach to its page with the DevTools protocol."""
        prerequisites.require("chromium", "namespaces")
        to_read, to_write = _create_pipe()
        from_read, from_write = _create_pipe()
        flags = ["--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")  # Chromium does not start as root with its sandbox
        command = ["chromium", *flags, f"--user-data-dir={folder}", "--remote-debugging-pipe", "about:blank"]
        # The browser reads from 3 and writes to 4.
        shell = ["bash", "-c", f'exec "$@" 3<&{to_read} 4>&{from_write} {to_read}<&- {from_write}>&-', "-", *command]
        self._process = subprocess.Popen(
            shell, pass_fds=(to_read, from_write), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )
        os.close(to_read)
        os.close(from_write)
        self._to = to_write
        self._from = from_read
        self._rest = b""
        self._number = 0
        self._session: str | None = None
        self._loaded = False
        self.errors: list[str] = []
        self.requests: list[str] = []

        targets = self.ask("Target.getTargets")["targetInfos"]
        page = next(target for target in targets if target["type"] == "page")
        self._session = self.ask("Target.attachToTarget", targetId=page["targetId"], flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.ask(f"{domain}.enable")

    def __enter__(self) -> Browser:
        return self

    def __exit__(self, *_exception: object) -> None:
        """Terminate the browser and close the pipes to it."""
        self._process.terminate()
        self._process.wait(timeout=_TIMEOUT)
        os.close(self._to)
        os.close(self._from)

    def ask(self, method: str, **params: object) -> dict:
        """Send a DevTools command and return its result."""
        self._number += 1
        message = {"id": self._number, "method": method, "params": params}
        if self._session:
            message["sessionId"] = self._session
        os.write(self._to, json.dumps(message).encode() + b"\0")
        while True:
            answer = self._next()
            if answer.get("id") == self._number:
                assert "error" not in answer, answer
                return answer["result"]

    def open(self, path: Path) -> None:
        """Open a file and wait until the page has loaded."""
        self._loaded = False
        self.ask("Page.navigate", url=path.as_uri())
        while not self._loaded:
            self._next()

    def look(self, width: int, height: int, scheme: str) -> None:
        """Set the size of the window and the user's preferred colour scheme."""
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def run(self, script: str) -> Any:
        """Evaluate a JavaScript expression on the page and return its value."""
        answer = self.ask("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def picture(self, path: Path) -> None:
        """Save a screenshot of the window as a PNG file."""
        screenshot = self.ask("Page.captureScreenshot", format="png")
        path.write_bytes(base64.b64decode(screenshot["data"]))

    def _next(self) -> dict:
        """Return the browser's next message, and record it if it reports a page load, an error or an HTTP request."""
        message = json.loads(self._line())
        method = message.get("method")
        params = message.get("params", {})
        if method == "Page.loadEventFired":
            self._loaded = True
        elif method == "Runtime.exceptionThrown":
            self.errors.append(str(params["exceptionDetails"])[:500])
        elif method == "Log.entryAdded" and params["entry"]["level"] == "error":
            self.errors.append(params["entry"]["text"])
        elif method == "Network.requestWillBeSent":
            self.requests.append(params["request"]["url"])
        return message

    def _line(self) -> bytes:
        """Read the next NUL-terminated message from the browser."""
        deadline = time.monotonic() + _TIMEOUT
        while b"\0" not in self._rest:
            ready = select.select([self._from], [], [], max(deadline - time.monotonic(), 0))[0]
            assert ready, "the browser did not answer"
            data = os.read(self._from, 1 << 16)
            assert data, "the browser has ended"
            self._rest += data
        line, _separator, self._rest = self._rest.partition(b"\0")
        return line
