# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain why a vault server refuses a login or a token. A message never contains a credential."""

from __future__ import annotations

from .....module_utils._base.errors import KeyopsError, OptionError, VaultForbidden
from .....module_utils._base.remedies import offer
from .server_connection import ServerResponse
from .server_options import ServerOptions, describe_missing_option

_SECRET_ID_EXPIRY_HINT = (
    ". A secret ID expires (after 90 days, by default of the role vault); an administrator of the vault server can "  # noqa: S105
    "create a new one: bao write -f -wrap-ttl=1h auth/approle/role/NAME/secret-id"
)
_NO_SECRET_ID_HINT = ". No secret ID was sent; set vault.secret_id unless the AppRole has bind_secret_id=false"  # noqa: S105
_LOCKOUT_HINT = (
    ". By default, five refused logins cause a lockout of the AppRole for 15 minutes, in which even a valid secret ID "
    "gets 'permission denied'; wait, or have an administrator end it: bao read sys/locked-users, then "
    "bao write -f sys/locked-users/MOUNT_ACCESSOR/unlock/ROLE_ID"
)


def build_login_error(options: ServerOptions, response: ServerResponse, token_uses: int) -> KeyopsError:
    """Return the error for a refused login. ``token_uses`` is the limit of the token that it should replace, or 0."""
    # Only the server knows whether an AppRole requires a secret ID.
    if response.status == 400 and response.reports("missing secret_id"):
        return OptionError(describe_missing_option("secret_id", options.auth_method))

    refusal = (
        f"the server refuses the {options.auth_method} login at auth/{options.auth_mount} "
        f"({response.errors or response.status})"
    )
    if token_uses:
        return VaultForbidden(f"{_describe_use_limit(options, token_uses)}. The token cannot be replaced: {refusal}")

    hint = ""
    if options.auth_method == "approle":
        hint = _SECRET_ID_EXPIRY_HINT if "secret_id" in options.login else _NO_SECRET_ID_HINT
        hint += _LOCKOUT_HINT
    return VaultForbidden(
        f"vault.auth_method: {refusal}; check the credential, vault.auth_mount and vault.namespace{hint}"
    )


def build_token_error(options: ServerOptions, token_uses: int) -> VaultForbidden:
    """Return the error for a rejected token that no login can replace. ``token_uses`` is its limit if known, or 0."""
    if options.auth_method == "token":
        return VaultForbidden(
            "vault.token: the server does not know this token: it has expired, was revoked, has reached its limit of "
            "uses (token_num_uses), or belongs to another server or namespace; log in again, or set vault.auth_method "
            "to log in automatically"
        )
    if options.auth_method == "none":
        return VaultForbidden(
            f"vault.auth_method: with none, an Agent or Proxy at {options.url} must add a valid token, but the server "
            "has received none. Check vault.url, that the Agent or Proxy has use_auto_auth_token and has logged in, "
            "and that its role has no token_num_uses; or choose another auth_method"
        )
    if token_uses:
        return VaultForbidden(_describe_use_limit(options, token_uses))
    return VaultForbidden(
        f"vault.auth_method: the server rejects the token that it has just issued at auth/{options.auth_mount}; check "
        "token_bound_cidrs and token_ttl of the role, and vault.namespace"
    )


def _describe_use_limit(options: ServerOptions, token_uses: int) -> str:
    """Return the cause and the remedy for a token that has reached its limit of uses."""
    return (
        f"vault.auth_method: the role at auth/{options.auth_mount} has token_num_uses={token_uses}, and its token is "
        "used up, because every object takes an HTTP request; set token_num_uses to 0, and limit token_ttl instead"
    )


def build_policy_error(action: str, path: str) -> VaultForbidden:
    """Return the error for an operation that the server's policy refuses. ``action`` is a verb, such as "read"."""
    remedy = offer("have the server's administrator run the playbook vault", "run", playbook="vault")
    return VaultForbidden(
        f"the vault's policy does not let this credential {action} {path}",
        "Use the login of this task's duty (docs/reference/vault.md). If this is that login, "
        + remedy
        + ", which updates the policies",
    )
