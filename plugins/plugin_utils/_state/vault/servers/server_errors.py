# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Translate failures to reach a vault server into errors that name the option and the remedy.

A message never contains a credential or a response body, except for the server's own ``errors``.
"""

from __future__ import annotations

import re
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from .....module_utils._base.errors import OptionError, VaultSealed, VaultUnavailable
from .server_connection import ServerResponse
from .server_options import ServerOptions

with suppress(ImportError):  # server.py reports that it is missing.
    import urllib3

#: How the versions of Python and OpenSSL report a server that closes the connection during the TLS handshake.
_CONNECTION_CLOSED = ("EOF occurred", "UNEXPECTED_EOF", "has been closed (EOF)")


@contextmanager
def translate_errors(options: ServerOptions) -> Iterator[None]:
    """Translate non-retryable TLS, URL and file exceptions into the collection's errors.

    A connection that is closed during TLS becomes a ``ProtocolError``, so that the caller retries.
    """
    try:
        yield
    except (urllib3.exceptions.SSLError, ssl.SSLError) as error:
        if any(text in str(error) for text in _CONNECTION_CLOSED):
            raise urllib3.exceptions.ProtocolError("the connection was closed") from error
        remedy = (
            "check vault.ca_cert, the host name in the server's certificate, and vault.client_cert if the server "
            "requires one"
        )
        if options.verify is True and "CERTIFICATE_VERIFY_FAILED" in str(error):
            remedy = "vault.ca_cert is not set: set it to the file with the CA certificate of your servers"
        if "key usage extension" in str(error) or "Key Identifier" in str(error):
            remedy = (
                "Python requires this extension: have the certificate reissued with it (docs/how-to/openbao.md, TLS)"
            )
        raise VaultUnavailable(
            f"vault.url: the TLS connection to {options.url} fails ({_extract_tls_reason(error)}); {remedy}"
        ) from error
    except urllib3.exceptions.ProxyError as error:
        _refuse_for_proxy(options, error)
        raise
    except urllib3.exceptions.LocationValueError:
        raise OptionError(
            f"vault.url: {options.url} (or the proxy in the environment) is not a valid HTTP or HTTPS address"
        ) from None  # a proxy's URL may have a password
    except OSError as error:
        raise OptionError(f"vault: a certificate or key file cannot be read: {error.strerror or error}") from error


def _refuse_for_proxy(options: ServerOptions, error: urllib3.exceptions.ProxyError) -> None:
    """Raise VaultUnavailable if the proxy has failed in a way that no later attempt can change."""
    refusal = re.search(r"Tunnel connection failed: (40[137])", str(error.original_error))
    if refusal:
        raise VaultUnavailable(
            f"the proxy in the environment refuses to connect to {options.url} (status {refusal[1]}); correct its "
            "login in https_proxy, or add the vault's host to no_proxy"
        ) from error
    if isinstance(error.original_error, (ssl.SSLError, urllib3.exceptions.SSLError)):
        raise VaultUnavailable(
            f"the TLS connection to the proxy in the environment fails ({_extract_tls_reason(error.original_error)}); "
            "if the proxy itself has no TLS, let https_proxy begin with http://"
        ) from error


def _extract_tls_reason(error: Exception) -> str:
    """Return OpenSSL's reason from the message of a TLS error, or a generic reason."""
    text = str(error)
    if "[SSL" not in text:
        return "certificate or protocol error"

    openssl_message = text[text.find("[SSL") :]
    return openssl_message.split("(_ssl.c", maxsplit=1)[0].strip()


def build_unavailable_error(
    options: ServerOptions, response: ServerResponse, network_error: Exception | None, seconds: float, is_known: bool
) -> VaultUnavailable:
    """Return the error for a vault server that stayed unavailable, from the outcome of the last attempt.

    Args:
        network_error: None if the server answered.
        seconds: The time from the first attempt to the end of the last.
        is_known: Whether the attempts ended because an earlier HTTP request had waited in vain.
    """
    tried = f"tried for {seconds:.1f} s"
    if is_known:
        tried += ", because this task has already waited for the vault"
    if network_error is not None:
        error_name = type(network_error).__name__
        is_proxied = isinstance(network_error, urllib3.exceptions.ProxyError)
        remedy = (
            "check the proxy in the environment, and its access to that address"
            if is_proxied
            else "check address and network"
        )
        return VaultUnavailable(f"vault.url: {options.url} cannot be reached ({error_name}, {tried}); {remedy}")
    if response.status == 429:
        return VaultUnavailable(
            f"the vault at {options.url} enforces a rate limit or quota (429 {response.errors!r}, {tried}); have its "
            "administrator raise it (sys/quotas), or lower vault.connections and Ansible's forks, or raise "
            "vault.timeout, and run again"
        )
    if response.status >= 500 and response.reports("Vault is sealed"):
        return VaultSealed(f"the vault at {options.url} is sealed ({tried}); unseal it and run again")
    return VaultUnavailable(
        f"the vault at {options.url} answers {response.status} {response.errors!r} ({tried}); check the cluster's "
        "state (bao status, vault status), and run again"
    )
