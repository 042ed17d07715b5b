# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Configure a vault server: read each setting, compare it field by field, and write it only if it differs.

- Every path is validated before anything is read. The archive's objects, tokens, logins, secret IDs and the server's
  own operation (seal, storage, keys) cannot be reached, regardless of the credential's permissions and of vault.mount.
- There is one exception: the effective lifetime of a secret ID can only be learned by creating one. That secret ID is
  never returned, and is destroyed at once.
- Only policies and roles can be removed, because removing a mount would remove an archive.
- A field that the user marks as secret appears in no diff, result or message.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._base.errors import DeclarativeOnly, OptionError, VaultError, VaultForbidden
from ...module_utils._protocol import vault_settings as protocol
from ...module_utils._protocol.common import Diff, TaskResult
from .._ansible.controller_task import ControllerTask
from .._state.vault.servers import server_readme
from .._state.vault.servers.server import Server
from .._state.vault.servers.server_connection import ServerResponse
from .._state.vault.servers.setting_comparison import is_long_enough, is_same_value

_PATH = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9_.@-]*(?:/[A-Za-z0-9_-][A-Za-z0-9_.@-]*)+")
_ALLOWED_PREFIXES = ("sys/policies/acl/", "sys/mounts/", "sys/auth/", "sys/audit/", "auth/")
#: The server's built-in mounts. Below them, ``config`` is not the configuration of a key-value engine.
_RESERVED_MOUNTS = ("sys", "auth", "identity", "cubbyhole")
#: Paths that create, reveal or revoke credentials instead of configuring something. A name may follow (login/NAME).
_CREDENTIAL_PATH = re.compile(
    r"auth/token(?!/roles/).*"
    r"|auth/.+/(?:login|role-id|(?:custom-)?secret-id[^/]*|(?:lookup|renew|revoke|create|accessor)[^/]*)(?:/[^/]+)?"
)
_REMOVABLE_PATH = re.compile(r"sys/policies/acl/.+|auth/(?:.+/)?role/[^/]+")
#: Paths that enable a secrets engine, auth method or audit device. The server shows these only in a list (group 1), by
#: name (group 2), and does not change them once they exist.
_MOUNT_PATH = re.compile(r"(sys/(?:mounts|auth|audit))/(.+)(?<!/tune)")
_SECRET_MASK = "(secret)"  # noqa: S105
_APPROLE_PATH = re.compile(r"auth/(?:[^/]+/)+role/[^/]+")


@dataclass(frozen=True)
class Setting:
    """One validated item of the option ``settings``.

    Attributes:
        path: The API path below ``/v1/``.
        data: The desired fields.
        secret_fields: The names of the fields whose values must not be shown.
        absent: Whether the policy or role is to be removed.
        any_will_do: Whether any existing audit device satisfies the setting, regardless of its name and options.
        at_least: Whether the fields are minimum durations.
    """

    path: str
    data: Mapping[str, Any] = field(repr=False)
    secret_fields: frozenset[str]
    absent: bool
    any_will_do: bool
    at_least: bool


def run(task: ControllerTask[protocol.Options, Server]) -> TaskResult:
    """Apply settings (policies, roles, mounts, audit devices) to an OpenBao or HashiCorp Vault server.

    If the options ask for it, also store the instructions for recovering keys without this software there, and check
    how long an AppRole's secret IDs (its login passwords) stay valid.

    Raises:
        OptionError: A path or the mount is not allowed, or a setting is invalid. Nothing was read or written.
        VaultForbidden: The credential is not an administrator's.
        DeclarativeOnly: The server accepts audit devices only from its configuration file.
        VaultError: The server refuses a setting. The settings before it have been applied.
    """
    server = task.vault
    mount = server.options.mount
    first_segment = mount.strip("/").split("/")[0]
    if first_segment in _RESERVED_MOUNTS:
        raise OptionError(f"vault.mount: {mount[:100]!r} is reserved by the server; specify the secrets engine's path")

    settings = [_parse_setting(item, mount) for item in task.params["settings"]]
    approle = task.params["secret_id_of"]
    if approle and not (_PATH.fullmatch(approle) and _APPROLE_PATH.fullmatch(approle)):
        raise OptionError(
            f"secret_id_of: {approle[:100]!r} is not an AppRole; specify a path like auth/approle/role/NAME"
        )

    rows: list[protocol.Row] = []
    diff = []
    for setting in settings:
        existing = _read_setting(server, setting)
        existed = existing is not None
        differing = _list_differing_fields(setting, existing)
        if setting.absent:
            changed = existed
        else:
            changed = not existed or bool(differing)

        if changed:
            diff.append(_build_diff(setting, existing, differing))
            if not task.check_mode:
                _apply_setting(server, setting, existed)
        rows.append({"path": setting.path, "changed": changed, "existed": existed, "fields": differing})

    readme_outcome = server_readme.ReadmeOutcome()
    if task.params["readme"]:
        readme_outcome = server_readme.update_readme(server, task.check_mode)

    secret_id_seconds = None
    if approle and not task.check_mode:
        secret_id_seconds = _measure_secret_id_lifetime(server, approle)

    return {
        "changed": bool(diff or readme_outcome.diff),
        "results": rows + readme_outcome.rows,
        "diff": diff + readme_outcome.diff,
        "secret_id_seconds": secret_id_seconds,
        # The role vault chooses the duties' capabilities with this.
        "_supports_scan": server.get_product().supports_scan,
    }


def _measure_secret_id_lifetime(server: Server, approle: str) -> int:
    """Create and destroy a secret ID of an AppRole, and return its lifetime in seconds (0 for unlimited).

    Raises:
        VaultError: The lifetime is shorter than the AppRole specifies. The server shortens it silently.
    """
    role_config = _call_approle_endpoint(server, "get", approle)
    configured_seconds = int(role_config["secret_id_ttl"])

    created = _call_approle_endpoint(server, "post", f"{approle}/secret-id", {})
    destroy_body = {"secret_id_accessor": created["secret_id_accessor"]}
    _call_approle_endpoint(server, "post", f"{approle}/secret-id-accessor/destroy", destroy_body)

    seconds = int(created["secret_id_ttl"])
    if seconds and (seconds < configured_seconds or not configured_seconds):
        raise VaultError(
            f"secret_id_of: a secret ID of {approle} is valid for {seconds} seconds instead of "
            f"{configured_seconds or 'indefinitely'}; "
            "raise max_lease_ttl of the auth method (sys/mounts/auth/.../tune)"
        )
    return seconds


def _call_approle_endpoint(
    server: Server, method: str, path: str, data: Mapping[str, Any] | None = None
) -> Mapping[str, Any]:
    """Send an HTTP request to an AppRole endpoint and return the response's ``data``. Raise VaultError on failure."""
    response = server.request(method, path, data)
    if response.status == 403:
        raise VaultForbidden(
            f"secret_id_of: this credential may not use {path}; specify an administrator's credential in vault"
        )

    fields = response.body.get("data")
    if response.status in (200, 204) and isinstance(fields, Mapping):
        return fields
    if response.status == 204:
        return {}
    raise VaultError(f"secret_id_of: the server does not answer {path}: {response.status} {response.errors}")


def _parse_setting(item: protocol.SettingItem, mount: str) -> Setting:
    """Validate and return an item of the option ``settings``: an API path of the vault server and its desired fields.

    Raise OptionError for a forbidden path or conflicting options. ``mount`` is the path of the secrets engine that
    stores the archived keys; below it, only ``<mount>/config`` is allowed.
    """
    path = item["path"]
    data = item["data"] or {}
    secret_fields = frozenset(item["secret"])

    is_allowed = path.startswith(_ALLOWED_PREFIXES) or path == f"{mount}/config"
    if not _PATH.fullmatch(path) or not is_allowed:
        raise OptionError(
            f"settings: {path[:100]!r} is not allowed; a path must be below one of {', '.join(_ALLOWED_PREFIXES)}, or "
            f"be {mount}/config (vault.mount)"
        )
    if _CREDENTIAL_PATH.fullmatch(path):
        raise OptionError(
            f"settings: {path[:100]!r} is not allowed, because it creates, reveals or revokes tokens or credentials. "
            "Use the server's own command line"
        )

    absent = item["state"] == "absent"
    if absent and not _REMOVABLE_PATH.fullmatch(path):
        raise OptionError(f"settings: {path} cannot be removed, only policies and roles can; do it by hand")
    if not absent and not data:
        raise OptionError(f"settings: {path} needs data")
    if item["any_will_do"] and not path.startswith("sys/audit/"):
        raise OptionError(f"settings: any_will_do is for audit devices, not for {path}")
    if item["at_least"] and not path.endswith("/tune"):
        raise OptionError(f"settings: at_least is for the limits of a mount (.../tune), not for {path}")

    unknown_fields = sorted(secret_fields - set(data))
    if unknown_fields:
        raise OptionError(f"settings: {path}: secret names {', '.join(unknown_fields)}, which data does not have")
    return Setting(path, data, secret_fields, absent, item["any_will_do"], item["at_least"])


def _read_setting(server: Server, setting: Setting) -> Mapping[str, Any] | None:
    """Return the current fields of a setting on the vault server, or None if the setting does not exist."""
    mount_match = _MOUNT_PATH.fullmatch(setting.path)
    read_path = mount_match.group(1) if mount_match else setting.path
    response = server.request("get", read_path)
    if response.status == 404:
        return None
    # For the limits of a mount that does not exist yet, as in check mode, the server reports a bad request.
    if setting.path.endswith("/tune") and response.status == 400 and response.reports("cannot fetch sysview"):
        return None

    data = response.body.get("data")
    if response.status != 200 or not isinstance(data, Mapping):
        raise _build_response_error(setting, response, "read")
    if not mount_match:
        return data

    if setting.any_will_do and data:
        return setting.data
    mount = data.get(mount_match.group(2) + "/")
    return mount if isinstance(mount, Mapping) else None


def _list_differing_fields(setting: Setting, existing: Mapping[str, Any] | None) -> list[str]:
    """Return the sorted names of a setting's fields whose values on the vault server are not the desired ones.

    ``existing`` has the server's values. If it is None, the setting does not exist, and all its fields differ.
    """
    if setting.absent:
        return []
    if existing is None:
        return sorted(setting.data)

    is_satisfied = is_long_enough if setting.at_least else is_same_value
    differing = []
    for name, desired in setting.data.items():
        if name in setting.secret_fields and name not in existing:
            continue  # A secret that the server does not return cannot be compared.
        if not is_satisfied(desired, existing.get(name)):
            differing.append(name)
    return sorted(differing)


def _apply_setting(server: Server, setting: Setting, existed: bool) -> None:
    """Create, update or remove a setting on the vault server."""
    if existed and _MOUNT_PATH.fullmatch(setting.path):
        raise VaultError(
            f"settings: {setting.path} exists with different fields, which the server cannot change; adapt the "
            "setting, or choose another path"
        )

    if setting.absent:
        action = "remove"
        response = server.request("delete", setting.path)
    else:
        action = "write"
        response = server.submit("post", setting.path, dict(setting.data))
    if response.status not in (200, 204):
        raise _build_response_error(setting, response, action)


def _build_response_error(setting: Setting, response: ServerResponse, action: str) -> VaultError:
    """Return the error for a vault server that refuses to read, write or remove (``action``) a setting.

    The server's message is masked if it contains a secret value.
    """
    if response.status == 403:
        return VaultForbidden(
            f"settings: this credential may not {action} {setting.path}; specify an administrator's credential in "
            "vault, and check the namespace: policy paths for a namespace must start with its name "
            "(docs/how-to/openbao.md)"
        )

    errors = response.errors
    if any(str(setting.data[name]) in errors for name in setting.secret_fields):
        errors = _SECRET_MASK
    is_declarative = response.status == 400 and response.reports("cannot enable audit device via API")
    error_class = DeclarativeOnly if is_declarative else VaultError
    return error_class(f"settings: the server does not {action} {setting.path}: {response.status} {errors}")


def _build_diff(setting: Setting, existing: Mapping[str, Any] | None, differing: list[str]) -> Diff:
    """Return the Ansible diff for a vault server's setting that changes.

    ``existing`` has its current fields, or is None if it is new. ``differing`` names the fields that change.
    """
    path = setting.path
    if setting.absent:
        policy = (existing or {}).get("policy")
        return Diff(before_header=path, after_header=path, before=f"{policy or 'present'}\n", after="")

    before = None
    if existing is not None:
        before = {name: existing.get(name) for name in setting.data}

    # An unchanged field has the server's notation on both sides, because 3600 and 1h would appear to be a change.
    after = dict(before or {})
    for name in differing:
        after[name] = setting.data[name]
    return Diff(
        before_header=path,
        after_header=path,
        before=_format_for_diff(setting, before),
        after=_format_for_diff(setting, after),
    )


def _format_for_diff(setting: Setting, data: Mapping[str, Any] | None) -> object:
    """Return a server setting's old or new state for a diff: a policy's text, or the fields with secrets masked.

    ``data`` is None for a setting that does not exist, which gives an empty string.
    """
    if data is None:
        return ""
    if set(data) == {"policy"}:
        return str(data["policy"] or "")

    masked = dict(data)
    for name in data:
        if name in setting.secret_fields:
            masked[name] = _SECRET_MASK
    return masked
