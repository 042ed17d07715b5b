# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A loopback HTTPS server with scripted responses, for ACME features that pebble lacks and for a misbehaving CA."""

from __future__ import annotations

import base64
import contextlib
import importlib
import json
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import josepy
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from issuers.pebble import generate_tls


def run_module(name: str, check_mode: bool = False, **options: object) -> dict:
    """Run the collection's ACME module ``name`` in this process, and return its result."""
    action = importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.action.{name}").ActionModule
    validated = ArgumentSpecValidator(action.argument_spec).validate(options)
    assert not validated.error_messages
    return action.process(ControllerTask(validated.validated_parameters, None, check_mode, "web1", "tester", None))


def identify_for_renewal(path: Path) -> str:
    """Return a certificate's ID for renewal information (RFC 9773 section 4.1), from what OpenSSL prints."""
    printed = host_side.openssl("x509", "-in", path, "-noout", "-ext", "authorityKeyIdentifier", "-serial").decode()
    key, serial = bytes.fromhex(printed.split()[-2].replace(":", "")), bytes.fromhex(printed.rpartition("=")[2])
    parts = (key, serial if serial[0] < 0x80 else b"\0" + serial)
    return ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)


@dataclass
class Script:
    """The responses that the server gives, and the HTTP requests that it received.

    Attributes:
        answers: The responses ``(status, body, headers)`` for each path, in order. The last one is repeated.
            A body is sent as JSON, unless it is bytes.
        seen: The path and JWS payload of each HTTP request.
    """

    url: str
    ca_cert: str
    answers: dict[str, list[tuple[int, object, dict]]] = field(default_factory=dict)
    seen: list[tuple[str, dict | None]] = field(default_factory=list)

    def list_payloads(self, path: str) -> list[dict | None]:
        """Return the JWS payload (None if empty) of each request that the fake ACME server got for a URL path."""
        return [payload for request_path, payload in self.seen if request_path == path]


class _Handler(BaseHTTPRequestHandler):
    def answer(self) -> None:
        """Record the HTTP request, and send the next scripted response for its path."""
        script = self.server.script
        request_body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        encoded_payload = json.loads(request_body)["payload"] if request_body else ""
        payload = json.loads(josepy.b64decode(encoded_payload)) if encoded_payload else None
        script.seen.append((self.path, payload))

        answers = script.answers.get(self.path, [(404, {}, {})])
        status, body, headers = answers[0]
        if len(answers) > 1:
            answers.pop(0)

        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        if self.command == "HEAD":
            content = b""
        self.send_response(status)
        for name, value in {"Replay-Nonce": "bm9uY2U", "Content-Length": len(content), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_POST = answer


@contextlib.contextmanager
def start_scripted_server(folder: Path) -> Iterator[Script]:
    """Run a fake ACME server with TLS files in the new directory ``folder``; yield its empty script of responses."""
    folder.mkdir()
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.socket = generate_tls(folder).wrap_socket(server.socket, server_side=True)
        server.script = Script(f"https://127.0.0.1:{server.server_port}", str(folder / "tls.pem"))
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server.script
        finally:
            server.shutdown()
