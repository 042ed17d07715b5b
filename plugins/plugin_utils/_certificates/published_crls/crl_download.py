# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fetch what a URL serves, as a client would fetch a CRL. The answer is untrusted.

- Only plain HTTP is spoken, also after a redirect: RFC 5280 section 8 advises against HTTPS for CRLs.
- The size is limited, and so is the whole time, from the lookup of the name to the last byte.
- The proxy is that of the usual variables. No credential is sent to the server, and no message quotes its answer.
"""

from __future__ import annotations

import http.client
import queue
import threading
import urllib.request
from typing import IO
from urllib.error import HTTPError, URLError

from ....module_utils._pki.ca import crl_sets
from ..._state.vault.servers import server_proxies

MAX_SIZE = crl_sets.MAX_FILE_SIZE
TIME_LIMIT = 20.0
_HEADERS = {"User-Agent": "keyops.lifecycle", "Cache-Control": "no-cache"}


class NoAnswer(Exception):
    """The URL serves nothing. The text is the reason."""


class _HttpRedirects(urllib.request.HTTPRedirectHandler):
    """Follows a redirect only to another HTTP URL."""

    def redirect_request(
        self,
        req: urllib.request.Request,
        fp: IO[bytes],
        code: int,
        msg: str,
        headers: http.client.HTTPMessage,
        newurl: str,
    ) -> urllib.request.Request | None:
        fp.close()  # the library would read its body without a limit
        if not _is_http(newurl):
            raise NoAnswer("it redirects to another scheme than http")
        return super().redirect_request(req, fp, code, msg, headers, newurl)


def download(url: str) -> bytes:
    """Return the content at a URL, or raise NoAnswer."""
    if not _is_http(url):
        raise NoAnswer("only URLs with http:// are fetched")
    outcomes: queue.SimpleQueue[bytes | NoAnswer] = queue.SimpleQueue()
    # A socket's timeout limits only one read, and no lookup. So a thread does the work, and is abandoned if it is late.
    threading.Thread(target=lambda: outcomes.put(_attempt(url)), daemon=True).start()
    try:
        outcome = outcomes.get(timeout=TIME_LIMIT)
    except queue.Empty:
        raise NoAnswer(f"it has not answered completely within {TIME_LIMIT:g} seconds") from None
    if isinstance(outcome, NoAnswer):
        raise outcome
    return outcome


def _attempt(url: str) -> bytes | NoAnswer:
    """Return the content at a URL, or why there is none."""
    try:
        with _build_opener(url).open(urllib.request.Request(url, headers=_HEADERS), timeout=TIME_LIMIT) as response:  # noqa: S310 - the opener has only HTTP
            content: bytes = response.read(MAX_SIZE + 1)
    except NoAnswer as error:
        return error
    except HTTPError as error:
        error.close()
        return NoAnswer(f"HTTP status {error.code}")
    except URLError as error:
        return NoAnswer(getattr(error.reason, "strerror", None) or str(error.reason))
    except (OSError, ValueError, http.client.HTTPException) as error:  # its text may have the proxy's password
        return NoAnswer(f"the request has failed with {type(error).__name__}")
    if len(content) > MAX_SIZE:
        return NoAnswer(f"its answer has more than {MAX_SIZE} bytes")
    return content


def _build_opener(url: str) -> urllib.request.OpenerDirector:
    """Return an opener without the default handlers for HTTPS, FTP and files."""
    proxy = server_proxies.find(url)
    opener = urllib.request.OpenerDirector()
    opener.add_handler(urllib.request.ProxyHandler({"http": proxy} if proxy else {}))
    opener.add_handler(urllib.request.HTTPHandler())
    opener.add_handler(_HttpRedirects())
    opener.add_handler(urllib.request.HTTPErrorProcessor())
    opener.add_handler(urllib.request.HTTPDefaultErrorHandler())
    opener.add_handler(urllib.request.UnknownHandler())
    return opener


def _is_http(url: str) -> bool:
    return url.lower().startswith("http://")
