# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option verify, against TLS servers and commands that each test starts itself."""

from __future__ import annotations

import contextlib
import errno
import os
import socket
import ssl
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import (
    command_probe,
    served_certificates,
    starttls,
    tls_probe,
    verify_option,
)

EC = ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]


@dataclass(frozen=True)
class Pair:
    key: Path
    certificate: Path

    @property
    def der(self) -> bytes:
        return ssl.PEM_cert_to_DER_cert(self.certificate.read_text())


class Clock:
    """Time that passes only in the pauses between attempts."""

    def __init__(self) -> None:
        self.now = 0.0
        self.after_pause = lambda: None

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        self.after_pause()

    def skip_ahead(self) -> None:
        self.now += 14


@pytest.fixture(autouse=True)
def clock(monkeypatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr(served_certificates, "time", clock)
    monkeypatch.setattr(tls_probe, "_MIN_SECONDS", 10.0)  # for a busy machine
    return clock


@pytest.fixture(scope="module")
def pairs(tmp_path_factory) -> dict[str, Pair]:
    directory = tmp_path_factory.mktemp("pairs")
    kinds = {
        "new": (EC, "DNS:www.example.test", 30),
        "old": (EC, "DNS:www.example.test", 30),
        "lasting": (EC, "DNS:www.example.test", 20000),
        "rsa": (["rsa:2048"], "DNS:www.example.test", 30),
        "ed25519": (["ed25519"], "DNS:www.example.test", 30),
        "wildcard": (EC, "DNS:*.example.test", 30),
        "both": (EC, "DNS:*.example.test,DNS:example.test", 30),
        "nameless": (EC, "IP:127.0.0.1,DNS:a..b", 30),
    }
    pairs = {}
    for name, (algorithm, names, days) in kinds.items():
        pair = pairs[name] = Pair(directory / f"{name}.key", directory / f"{name}.pem")
        command = ["openssl", "req", "-x509", "-nodes", "-newkey", *algorithm, "-subj", "/CN=test", "-days", str(days)]
        command += ["-addext", f"subjectAltName={names}", "-keyout", pair.key, "-out", pair.certificate]
        subprocess.run(command, check=True, capture_output=True)
    return pairs


class Server:
    """A port that is reserved on both loopback addresses, so that no connection can reach another program."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.sockets: dict[str, socket.socket] = {}
        self.handle = None
        while not self._reserve():
            self.sockets.clear()

    def _reserve(self) -> bool:
        self.sockets["127.0.0.1"] = self.stack.enter_context(socket.socket())
        self.sockets["127.0.0.1"].bind(("127.0.0.1", 0))
        self.port = self.sockets["127.0.0.1"].getsockname()[1]
        try:
            second = self.stack.enter_context(socket.socket(socket.AF_INET6))
            second.bind(("::1", self.port))
        except OSError as error:
            return error.errno != errno.EADDRINUSE  # otherwise this machine has no IPv6
        self.sockets["::1"] = second
        return True

    def listen(self, handle, address: str = "127.0.0.1") -> None:
        """Pass each connection to a function, or perform a handshake with a TLS context."""
        self.handle = handle
        listener = self.sockets[address]
        listener.listen()
        thread = threading.Thread(target=self._accept, args=(listener,), daemon=True)
        thread.start()
        self.stack.callback(thread.join, 60)
        self.stack.callback(listener.shutdown, socket.SHUT_RDWR)

    def _accept(self, listener: socket.socket) -> None:
        while True:
            try:
                connection, _peer = listener.accept()
            except OSError:
                return
            with connection, contextlib.suppress(OSError):
                if isinstance(self.handle, ssl.SSLContext):
                    self.handle.wrap_socket(connection, server_side=True).close()
                else:
                    self.handle(connection)

    def find_problem(self, pair: Pair, **options) -> str | None:
        return served_certificates.find_problem(option(port=self.port, **options), pair.der, {})


@pytest.fixture
def server():
    with contextlib.ExitStack() as stack:
        yield Server(stack)


def option(**given):
    unset = dict.fromkeys(["port", "address", "server_name", "starttls", "command"])
    return {**unset, "timeout": 30, **given}


def build_context(*pairs: Pair, version: ssl.TLSVersion | None = None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    for pair in pairs:
        context.load_cert_chain(pair.certificate, pair.key)
    if version:
        context.minimum_version = context.maximum_version = version
    return context


def describe(pair: Pair) -> str:
    """Return the serial number and expiry as openssl reads them."""
    command = ["openssl", "x509", "-in", pair.certificate, "-noout", "-serial", "-enddate"]
    serial, end = (line.partition("=")[2] for line in subprocess.check_output(command, text=True).splitlines())
    day = time.strftime("%Y-%m-%d", time.gmtime(ssl.cert_time_to_seconds(end)))
    return f"serial {int(serial, 16):x}, expires {day}"


def run_script(script: str, **environment: str) -> str | None:
    return served_certificates.find_problem(option(command=["sh", "-c", script]), None, environment)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({}, "either port or command"),
        ({"port": 443, "command": ["true"]}, "either port or command"),
        ({"port": 0}, "verify.port"),
        ({"port": 65536}, "verify.port"),
        ({"port": 443, "timeout": 0}, "verify.timeout"),
        ({"port": 443, "timeout": 3601}, "verify.timeout"),
        ({"port": 443, "address": ""}, "verify.address"),
        ({"port": 443, "address": "[::1]"}, "verify.address"),
        ({"port": 443, "address": "localhost:443"}, "verify.address"),
        ({"port": 443, "server_name": "*.example.test"}, "verify.server_name"),
        ({"port": 443, "server_name": "a" * 64}, "verify.server_name"),
        ({"command": []}, "verify.command"),
        ({"command": [""]}, "verify.command"),
        ({"command": ["true", "a\0"]}, "verify.command"),
        ({"command": ["true"], "address": "::1"}, "only to port"),
        ({"command": ["true"], "server_name": "example.test"}, "only to port"),
        ({"command": ["true"], "starttls": "smtp"}, "only to port"),
    ],
)
def test_an_invalid_option_is_refused(given, message) -> None:
    with pytest.raises(OptionError, match=message):
        verify_option.check(option(**given), True)


def test_only_a_port_needs_a_certificate() -> None:
    verify_option.check(option(command=["true"]), False)
    verify_option.check(option(port=443, address="::1", server_name="example.test"), True)
    with pytest.raises(OptionError, match="certificate is missing"):
        verify_option.check(option(port=443), False)


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("name", ["new", "rsa", "ed25519"])
def test_the_expected_certificate_is_accepted_at_once(server, pairs, clock, name, version) -> None:
    server.listen(build_context(pairs[name], version=version))
    assert server.find_problem(pairs[name]) is None
    assert clock.now == 0


@pytest.mark.parametrize("name", ["old", "lasting", "rsa"])
def test_another_certificate_is_named(server, pairs, clock, name) -> None:
    server.listen(build_context(pairs[name]))
    problem = server.find_problem(pairs["new"], timeout=5)
    assert f"port {server.port} serves another certificate for www.example.test ({describe(pairs[name])})" in problem
    assert "mounted singly into a container" in problem
    assert 4 <= clock.now <= 5


def test_the_default_is_any_loopback_address(server, pairs) -> None:
    address = list(server.sockets)[-1]
    server.listen(build_context(pairs["new"]), address)
    assert server.find_problem(pairs["new"]) is None
    assert server.find_problem(pairs["new"], address=address) is None
    assert f"{address} port {server.port} serves another" in server.find_problem(pairs["old"], timeout=1)


def test_one_of_the_certificates_names_suffices(monkeypatch, clock) -> None:
    problems = {"example.test": "serves another certificate", "www.example.test": None}
    monkeypatch.setattr(tls_probe, "list_dns_names", lambda _leaf: list(problems))
    monkeypatch.setattr(tls_probe, "find_problem", lambda _address, _port, name, *_more: problems[name])
    assert served_certificates.find_problem(option(port=443), b"leaf", {}) is None

    problems["www.example.test"] = "completes no TLS handshake"
    assert served_certificates.find_problem(option(port=443), b"leaf", {}) == "serves another certificate"


def test_a_closed_port_is_reported(server, pairs) -> None:
    assert server.find_problem(pairs["new"]) == (
        f"127.0.0.1 port {server.port} accepts no connection (Connection refused)"
    )


def test_a_slow_start_and_a_late_reload_are_awaited(server, pairs, clock) -> None:
    def advance() -> None:
        if clock.now > 20:
            server.handle = build_context(pairs["new"])
        elif clock.now > 10 and server.handle is None:
            server.listen(build_context(pairs["old"]))

    clock.after_pause = advance
    assert server.find_problem(pairs["new"]) is None
    assert 20 < clock.now <= 21


@pytest.mark.parametrize(
    ("name", "server_name", "sent"),
    [
        ("new", None, "www.example.test"),
        ("new", "mail.example.test", "mail.example.test"),
        ("wildcard", None, "keyops-verify.example.test"),
        ("both", None, "example.test"),
        ("nameless", None, None),
    ],
)
def test_the_name_that_is_asked_for(server, pairs, name, server_name, sent) -> None:
    names = []
    context = build_context(pairs[name])
    context.sni_callback = lambda _socket, name, _context: names.append(name)
    server.listen(context)
    assert server.find_problem(pairs[name], server_name=server_name) is None
    assert names == [sent]


@pytest.mark.parametrize("version", VERSIONS)
def test_a_server_may_require_client_certificates(server, pairs, version) -> None:
    context = build_context(pairs["new"], version=version)
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(pairs["rsa"].certificate)
    server.listen(context)
    assert server.find_problem(pairs["new"]) is None
    assert describe(pairs["new"]) in server.find_problem(pairs["old"], timeout=1)


def test_both_certificates_of_one_name_are_found(server, pairs) -> None:
    server.listen(build_context(pairs["new"], pairs["rsa"]))
    assert server.find_problem(pairs["new"]) is None
    assert server.find_problem(pairs["rsa"]) is None
    server.handle = build_context(pairs["new"], pairs["rsa"], version=ssl.TLSVersion.TLSv1_3)
    assert "none of this key's type with TLS 1.2" in server.find_problem(pairs["rsa"], timeout=1)


@pytest.mark.parametrize("version", ["-tls1_2", "-tls1_3"])
def test_openssl_with_two_certificates_and_client_authentication(pairs, version) -> None:
    command = ["openssl", "s_server", "-accept", "127.0.0.1:0", "-www", "-Verify", "1", version]
    command += ["-cert", pairs["new"].certificate, "-key", pairs["new"].key]
    command += ["-dcert", pairs["rsa"].certificate, "-dkey", pairs["rsa"].key]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            accepting = next(line for line in process.stdout if line.startswith("ACCEPT"))
            verify = option(address="127.0.0.1", port=int(accepting.rpartition(":")[2]), timeout=1)
            found = [served_certificates.find_problem(verify, pairs[name].der, {}) is None for name in pairs]
        finally:
            process.kill()
    served = [name for name, is_found in zip(pairs, found) if is_found]
    assert served == (["new", "rsa"] if version == "-tls1_2" else ["new"])


@pytest.mark.parametrize("answer", [b"", b"220 mail.example.test ESMTP\r\n"])
def test_another_protocol_is_reported(server, pairs, answer) -> None:
    server.listen(lambda connection: (connection.recv(65536), connection.sendall(answer)))
    problem = server.find_problem(pairs["new"], timeout=1)
    assert "completes no TLS handshake" in problem
    assert "set verify.starttls" in problem


def stay_silent(connection: socket.socket) -> None:
    while connection.recv(65536):
        pass


def drip(connection: socket.socket) -> None:
    connection.sendall(b"\x16\x03\x03\x3f\xff")
    while True:
        connection.sendall(b"\x02")
        time.sleep(0.01)


@pytest.mark.parametrize("handle", [stay_silent, drip])
def test_a_server_that_never_finishes_cannot_stall_the_run(server, pairs, monkeypatch, handle) -> None:
    monkeypatch.setattr(tls_probe, "_MAX_SECONDS", 0.1)
    server.listen(handle)
    assert "completes no TLS handshake (timed out)" in server.find_problem(pairs["new"], timeout=1)


#: By protocol: a greeting, and each request with its answer.
DIALOGUES = {
    "smtp": [
        b"220-mail.example.test\r\n220-\r\n220 ESMTP\r\n",
        (b"EHLO [127.0.0.1]\r\n", b"250-mail.example.test\r\n250-STARTTLS\r\n250\r\n"),
        (b"STARTTLS\r\n", b"220 Ready\r\n"),
    ],
    "imap": [b"* OK ready\r\n", (b"A STARTTLS\r\n", b"* CAPABILITY IMAP4rev1\r\nA ok Begin\r\n")],
    "postgres": [b"", (b"\0\0\0\x08" + (80877103).to_bytes(4, "big"), b"S")],
}


@pytest.mark.parametrize("protocol", DIALOGUES)
def test_starttls_precedes_every_handshake(server, pairs, protocol) -> None:
    greeting, *steps = DIALOGUES[protocol]
    context = build_context(pairs["new"], pairs["rsa"])

    def handle(connection: socket.socket) -> None:
        connection.sendall(greeting)
        for request, answer in steps:
            if connection.recv(65536) != request:
                return
            connection.sendall(answer)
        context.wrap_socket(connection, server_side=True).close()

    server.listen(handle)
    assert server.find_problem(pairs["new"], starttls=protocol, timeout=0) is None
    assert server.find_problem(pairs["rsa"], starttls=protocol, timeout=0) is None
    assert describe(pairs["new"]) in server.find_problem(pairs["old"], starttls=protocol, timeout=0)


def test_smtp_lines_may_arrive_in_pieces_over_ipv6() -> None:
    answers = iter(b"220-a\r\n220 b\r\n250 c\n220 d\r\n")
    sent = []

    def exchange(data: bytes) -> bytes:
        sent.append(data)
        return bytes([next(answers)])

    starttls.negotiate("smtp", exchange, "fe80::1%eth0")
    assert b"".join(sent) == b"EHLO [IPv6:fe80::1]\r\nSTARTTLS\r\n"
    assert next(answers, None) is None


@pytest.mark.parametrize(
    ("protocol", "answers", "reason"),
    [
        ("smtp", [b"554-No\r\n554 service\r\n"], "the greeting is '554-No'"),
        ("smtp", [b"2200\x1b[2J\xff" + b"x" * 999 + b"\n"], f"the greeting is '2200?[2J?{'x' * 111}'"),
        ("smtp", [b"220 a\r\n", b"502 No\r\n"], "the answer to EHLO is '502 No'"),
        ("smtp", [b"220 a\r\n", b"250 a\r\n", b"454 No\r\n"], "the answer to STARTTLS is '454 No'"),
        ("smtp", [b"220 a\r\n", b"250 a\r\n", b"220 a\r\nb"], "the server sent more data before the handshake"),
        ("smtp", [b"220 a\r\n", b"250-a\r\n"], "the server closed the connection"),
        ("imap", [b"220 a\r\n"], "the greeting is '220 a'"),
        ("imap", [b"* PREAUTH a\r\n"], "the greeting is '* PREAUTH a'"),
        ("imap", [b"* OK\r\n", b"A BAD No\r\n"], "the answer to STARTTLS is 'A BAD No'"),
        ("imap", [b"* OK\r\n", b"* BYE No\r\n"], "the answer to STARTTLS is '* BYE No'"),
        ("postgres", [b"", b"N"], "the server has ssl turned off"),
        ("postgres", [b"", b"SSH-2.0\r\n"], "the answer to SSLRequest is 'SSH-2.0??'"),
    ],
)
def test_a_refusal_of_starttls_is_reported(server, pairs, protocol, answers, reason) -> None:
    def handle(connection: socket.socket) -> None:
        connection.sendall(answers[0])
        for answer in answers[1:]:
            connection.recv(65536)
            connection.sendall(answer)

    server.listen(handle)
    problem = server.find_problem(pairs["new"], starttls=protocol, timeout=0)
    assert problem == f"127.0.0.1 port {server.port} does not start TLS with starttls: {protocol} ({reason})"


@pytest.mark.parametrize(
    ("protocol", "start", "repeated"),
    [("smtp", b"220 ", b"a"), ("smtp", b"", b"220-a\r\n"), ("imap", b"* OK\r\n", b"* OK\r\n")],
)
def test_an_endless_answer_before_tls_is_cut_off(server, pairs, protocol, start, repeated) -> None:
    def handle(connection: socket.socket) -> None:
        connection.sendall(start)
        while True:
            connection.sendall(repeated * 1000)

    server.listen(handle)
    assert server.find_problem(pairs["new"], starttls=protocol, timeout=0).endswith("(the answer is too long)")


@pytest.mark.parametrize(("protocol", "handle"), [("smtp", drip), ("imap", stay_silent), ("postgres", stay_silent)])
def test_a_server_that_never_starts_tls_cannot_stall_the_run(server, pairs, monkeypatch, protocol, handle) -> None:
    monkeypatch.setattr(tls_probe, "_MAX_SECONDS", 0.1)
    server.listen(handle)
    assert server.find_problem(pairs["new"], starttls=protocol, timeout=0).endswith(f"{protocol} (timed out)")


def test_a_command_gets_the_environment_and_no_input() -> None:
    assert run_script('test "$KEYOPS_KEY" = /a.key && test -n "$PATH" && ! read line', KEYOPS_KEY="/a.key") is None


def test_a_command_is_repeated_until_it_succeeds(tmp_path) -> None:
    assert run_script('echo >>"$LOG"; test "$(wc -l <"$LOG")" -eq 3', LOG=str(tmp_path / "log")) is None


def test_a_failed_command_is_reported_with_the_end_of_its_output(clock) -> None:
    clock.after_pause = clock.skip_ahead
    problem = run_script(r"seq 30000; printf 'no\033[2J\377\nanswer\n' >&2; exit 3")
    assert problem.startswith("the command sh exited with status 3: ")
    assert problem.endswith("30000 no?[2J\ufffd answer") and len(problem) < 250
    assert run_script("kill -TERM $$") == "the command sh was ended by signal 15"


def test_a_key_in_the_output_is_not_shown(pairs, clock) -> None:
    clock.after_pause = clock.skip_ahead
    problem = run_script('head -n -1 "$KEYOPS_KEY"; exit 1', KEYOPS_KEY=str(pairs["rsa"].key))
    assert problem.endswith("status 1; its output is not shown, because it may contain a private key")


def test_a_missing_program_is_not_retried(tmp_path, clock) -> None:
    problem = served_certificates.find_problem(option(command=[f"{tmp_path}/missing", "secret"]), None, {})
    assert "No such file or directory" in problem and "secret" not in problem
    assert clock.now == 0


def test_an_attempt_that_the_deadline_cuts_short_does_not_hide_the_cause(monkeypatch) -> None:
    results = iter([(1, b"refused")])
    monkeypatch.setattr(command_probe, "run", lambda *_arguments: next(results, (None, b"")))
    assert run_script("") == "the command sh exited with status 1: refused"
    assert "did not exit within verify.timeout" in run_script("")


@pytest.mark.parametrize("child", ["sleep 600", "yes"])
def test_the_deadline_kills_the_children_too(tmp_path, child) -> None:
    os.mkfifo(tmp_path / "fifo")
    reader = os.open(tmp_path / "fifo", os.O_RDONLY | os.O_NONBLOCK)
    status, _output = command_probe.run(["sh", "-c", f"{child} 3>{tmp_path}/fifo & wait"], {}, 0.3)
    os.set_blocking(reader, True)
    assert (status, os.read(reader, 1)) == (None, b"")  # the end of the file: no process has it open
    os.close(reader)


def test_a_background_process_does_not_delay_success(tmp_path) -> None:
    os.mkfifo(tmp_path / "fifo")
    assert run_script(f"cat {tmp_path}/fifo &") is None
    (tmp_path / "fifo").write_text("")
