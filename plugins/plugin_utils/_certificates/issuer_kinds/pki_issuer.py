# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``pki``: the PKI secrets engine of OpenBao or HashiCorp Vault.

The code that talks to the server is imported where it is used, because it needs the optional library urllib3.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, ClassVar, TypedDict, cast

from ....module_utils._base import messages, mistaken_secrets, option_specs
from ....module_utils._base.errors import OptionError
from ....module_utils._protocol.acme_order import OrderItem
from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ....module_utils._protocol.vault_certificates import Options
from ..._state.vault import backends
from ..._state.vault.contract import Vault
from .. import issuer_settings
from .issuer import CheckContext, Issuer, IssuerContext

if TYPE_CHECKING:
    from ..._state.vault.servers.server import Server


class _Settings(TypedDict, total=False):
    """The settings that this class reads before their values are validated."""

    mount: object
    role: object


class _ServerOptions(TypedDict):
    """The members of the validated setting ``vault`` that select the backend and log in."""

    backend: str
    token: str | None


class _Engine(TypedDict):
    """The validated settings that locate the engine."""

    vault: _ServerOptions | None
    mount: str


class _SigningOptions(Options):
    """The validated settings, and the CSRs."""

    vault: _ServerOptions | None


class PkiIssuer(Issuer):
    """The server is the one in the setting ``vault``, or else the one in the task's own option ``vault``."""

    settings: _Settings

    kind = "pki"
    revocation_source_remedy = "Set ocsp_servers and crl_distribution_points in the engine's config/urls"
    lifetime_remedy = (
        "Set the role's ttl, or issuer.pki.days, to a year or more; its max_ttl and the mount must allow that"
    )
    options: ClassVar[ArgumentSpec] = {
        name: spec for name, spec in option_specs.PKI_ENGINE.items() if name != "requests"
    }

    def identify(self) -> str:
        return f"pki {self.get_mount()}/{self.settings['role']}"

    def get_mount(self) -> str:
        return str(self.settings.get("mount") or "pki").strip("/")

    def check(self, context: CheckContext) -> None:
        # The engine shortens ``days`` to its role's limit, so the policy may accept the certificate anyway.
        issuer_settings.read_options(self.options, dict(self.settings))

    def issue(self, orders: Sequence[OrderItem], context: IssuerContext) -> TaskResult:
        from .. import pki_engine

        csrs = [order["request"] for order in orders]
        given = {**self.settings, "requests": csrs}
        params = cast(_SigningOptions, issuer_settings.read_options(option_specs.PKI_ENGINE, given, is_used=True))
        with _connect(params["vault"], context.vault) as server:
            return pki_engine.sign(server, params)

    def may_revoke(self, certificate: bytes, playbook_dir: str, vault: Vault) -> bool:
        return True  # only the server knows its certificates

    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Revoke without a reason, which the engine does not record. Only ``vault`` and ``mount`` must be valid."""
        from .. import pki_revocation

        spec = {name: self.options[name] for name in ("vault", "mount")}
        params = cast(
            _Engine, issuer_settings.read_options(spec, issuer_settings.select(self.settings, spec), is_used=True)
        )
        with _connect(params["vault"], context.vault) as server:
            return pki_revocation.revoke(server, params["mount"], certificates, context.check_mode)

    def fetch_ca_certificates(self, playbook_dir: str, vault: Vault | None) -> list[str]:
        from .. import pki_engine

        params = cast(_Engine, issuer_settings.read_options(self.options, dict(self.settings)))
        with _connect(params["vault"], vault) as server:
            return pki_engine.fetch_ca_certificates(server, self.get_mount())

    def find_revoking_module(self) -> str | None:
        """Use a separate task for an engine in ``keyops_vault``, so that other revocations do not depend on that."""
        has_own_vault = issuer_settings.require_dictionary(self.settings).get("vault")
        return None if has_own_vault else "vault_revocation"


@contextlib.contextmanager
def _connect(vault_options: _ServerOptions | None, vault: Vault | None) -> Iterator[Server]:
    """Yield a client for the issuer's own server, or else for the task's. Raise OptionError if there is neither."""
    from ..._state.vault.servers.server import Server
    from ..._state.vault.servers.server_options import read_server_options

    if vault_options is None and vault is not None and hasattr(vault, "server"):
        yield vault.server
        return
    if vault_options is None or not backends.select(vault_options).has_server_api:
        raise OptionError(
            "issuer.pki.vault: the PKI engine runs on a vault server; set vault: {backend: openbao, url: ...} in the "
            "issuer"
        )

    mistaken_secrets.check_header_secret("issuer.pki.vault.token", vault_options["token"])
    with contextlib.closing(Server(read_server_options(vault_options, os.environ))) as server:
        yield server
        messages.report(*server.list_messages())
