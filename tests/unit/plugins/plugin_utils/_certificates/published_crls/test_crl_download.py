# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The request for a published CRL is bounded, speaks only HTTP, and stays on loopback in tests."""

import http.server
import socket
import threading

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.published_crls import crl_download
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.published_crls.crl_download import NoAnswer


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.paths.append(self.path)
        name = self.path.rpartition("/")[2]
        if name == "slow":
            self.wfile.write(b"HTTP/1.0 200 OK\r\nSlow: ")
            while not self.server.is_finished.wait(0.01):
                self.wfile.write(b"x")
            return
        if name.startswith("to-"):
            self.send_response(302)
            self.send_header("Location", f"{name.removeprefix('to-')}://127.0.0.1:{self.server.server_port}/ca.crl")
        else:
            self.send_response(200 if name == "ca.crl" else 404)
        self.end_headers()
        self.wfile.write(b"content")

    def log_message(self, *_arguments):
        """Print nothing."""


@pytest.fixture(name="server")
def _server(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.paths = []
        server.is_finished = threading.Event()
        server.url = f"http://127.0.0.1:{server.server_port}"
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.is_finished.set()
        server.shutdown()
        thread.join()


@pytest.mark.parametrize("name", ["ca.crl", "to-http"])
def test_the_content_is_returned(server, name):
    assert crl_download.download(f"{server.url}/{name}") == b"content"


@pytest.mark.parametrize(
    ("name", "reason"), [("missing", "HTTP status 404"), ("to-https", "another scheme"), ("to-ftp", "another scheme")]
)
def test_anything_else_is_no_answer(server, name, reason):
    with pytest.raises(NoAnswer, match=reason):
        crl_download.download(f"{server.url}/{name}")
    assert server.paths == [f"/{name}"]


def test_only_http_is_fetched(tmp_path):
    (tmp_path / "ca.crl").write_bytes(b"content")
    with pytest.raises(NoAnswer, match="only URLs with http://"):
        crl_download.download((tmp_path / "ca.crl").as_uri())


def test_the_size_is_limited(server, monkeypatch):
    monkeypatch.setattr(crl_download, "MAX_SIZE", 6)
    with pytest.raises(NoAnswer, match="more than 6 bytes"):
        crl_download.download(f"{server.url}/ca.crl")


def test_the_whole_time_is_limited_although_bytes_keep_coming(server, monkeypatch):
    monkeypatch.setattr(crl_download, "TIME_LIMIT", 0.08)
    with pytest.raises(NoAnswer, match="not answered completely"):
        crl_download.download(f"{server.url}/slow")


def test_the_proxy_variables_are_used(server, monkeypatch):
    url = f"{server.url}/ca.crl"
    monkeypatch.setenv("http_proxy", server.url)
    crl_download.download(url)
    monkeypatch.setenv("no_proxy", "")
    crl_download.download(url)
    assert server.paths == ["/ca.crl", url]  # a proxy gets the whole URL


def test_the_url_of_an_example_is_not_even_resolved_in_tests(monkeypatch):
    lookups = []

    def refuse(host, *_arguments):
        lookups.append(host)
        raise OSError

    monkeypatch.setattr(socket, "getaddrinfo", refuse)
    with pytest.raises(NoAnswer, match="tests reach only loopback"):
        crl_download.download("http://pki.example.com/ca.crl")
    assert not lookups
