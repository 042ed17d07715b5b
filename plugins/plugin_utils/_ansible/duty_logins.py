# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the login of one duty from the variable ``keyops_vault``.

Only the shared options and that login are evaluated, because the caller may be unable to read the other secrets. The
result never contains ``logins``, one duty's login is never used for another, and no message quotes a value.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from ...module_utils._base.errors import OptionError
from ...module_utils._base.masking import format_option_name
from ...module_utils._base.remedies import offer

VARIABLE = "keyops_vault"
EVERYDAY_DUTIES = ("archiver", "restorer", "auditor")
#: Duties whose credential is kept in a variable of its own, so that it is present only when it is needed.
SEPARATE_VARIABLES = {"migrator": "keyops_officer_vault", "destroyer": "keyops_destroyer_vault"}
#: Where the credential of each other duty belongs.
_OTHER_LOCATIONS = {
    **SEPARATE_VARIABLES,
    "agent": "the agent's own keyops_vault, without logins",
    "issuer": "keyops_issuer.pki.vault",
}
_DUTIES = (*EVERYDAY_DUTIES, *SEPARATE_VARIABLES)
#: The other options identify the vault, which must be the same for all duties.
_LOGIN_OPTIONS = (
    "auth_method",
    "auth_mount",
    "token",
    "role",
    "role_id",
    "secret_id",
    "jwt",
    "client_cert",
    "client_key",
    "log_signing_key",
    "log_signing_key_passphrase",
)


class Scope(Protocol):
    """The variables of one host."""

    def read(self, name: str) -> object:
        """Return a variable as ``expand`` does, or None if it is undefined."""

    def expand(self, value: object, name: str) -> object:
        """Evaluate a value, but not the members of a dictionary. Raise OptionError for ``name`` on failure."""

    def evaluate(self, options: Mapping[str, object], name: str) -> dict[str, object]:
        """Evaluate the members of the dictionary ``name``. Raise OptionError for the first that fails."""


def select(scope: Scope, duty: str) -> object:
    """Return the option ``vault`` for a duty, or None if there is no ``keyops_vault``. The module validates it."""
    if duty not in _DUTIES:
        raise OptionError(f"{duty!r} is not a valid duty; use one of: {', '.join(_DUTIES)}")
    vault = scope.read(VARIABLE)
    if not isinstance(vault, Mapping):
        return vault
    if "logins" not in vault:
        return scope.evaluate(vault, VARIABLE)

    logins = _read_logins(scope, vault["logins"])
    if duty not in EVERYDAY_DUTIES:
        return read_separate_vault(scope, duty)

    login = _read_login(scope, logins, duty)
    excluded = {"logins", *login}
    shared = {name: vault[name] for name in vault if name not in excluded}
    return scope.evaluate(shared, VARIABLE) | scope.evaluate(login, f"{VARIABLE}.logins.{duty}")


def refuse_unselected(option: str, value: object) -> None:
    """Raise OptionError if a module's vault option has ``logins``: many modules serve several duties."""
    if isinstance(value, Mapping) and "logins" in value:
        remedy = offer("Select one with lookup('keyops.lifecycle.vault', 'DUTY')", "correct")
        raise OptionError(
            f"{option}.logins: a module takes a single login. Only keyops_vault may have logins",
            remedy + f", where DUTY is one of: {', '.join(EVERYDAY_DUTIES)}",
        )


def _read_logins(scope: Scope, value: object) -> Mapping[str, object]:
    """Return the unevaluated logins by duty, after validating the duties."""
    logins = scope.expand(value, f"{VARIABLE}.logins")
    duties = ", ".join(EVERYDAY_DUTIES)
    if not isinstance(logins, Mapping):
        raise OptionError(f"{VARIABLE}.logins: it must be a dictionary with a login for any of: {duties}")
    for duty in logins:
        name = f"{VARIABLE}.logins.{format_option_name(duty)}"
        if duty in _OTHER_LOCATIONS:
            raise OptionError(f"{name}: logins is only for {duties}; move this one to {_OTHER_LOCATIONS[duty]}")
        if duty not in EVERYDAY_DUTIES:
            raise OptionError(f"{name}: there is no such duty; use one of: {duties}")
    return logins


def _read_login(scope: Scope, logins: Mapping[str, object], duty: str) -> Mapping[str, object]:
    """Return the unevaluated options of a duty's login, after validating their names."""
    name = f"{VARIABLE}.logins.{duty}"
    example = "such as {role_id: ..., secret_id: ...}"
    if duty not in logins:
        raise OptionError(f"{name}: is missing, and this task requires the duty {duty}; add its login, {example}")
    login = scope.expand(logins[duty], name)
    if not isinstance(login, Mapping):
        raise OptionError(f"{name}: it must be a dictionary, {example}")
    for option in login:
        if option not in _LOGIN_OPTIONS:
            raise OptionError(
                f"{name}.{format_option_name(option)}: a login accepts only {', '.join(_LOGIN_OPTIONS)}; correct the "
                f"name, or set it directly in {VARIABLE}"
            )
    return login


def read_separate_vault(scope: Scope, duty: str) -> object:
    """Return the vault for a duty that cannot be in ``logins``."""
    if duty in SEPARATE_VARIABLES:
        variable = SEPARATE_VARIABLES[duty]
        vault = scope.read(variable)
        if isinstance(vault, Mapping):
            return scope.evaluate(vault, variable)
    raise OptionError(
        f"this task requires the duty {duty}, which {VARIABLE}.logins cannot have; set the server and that login in "
        f"{_OTHER_LOCATIONS[duty]}"
    )
