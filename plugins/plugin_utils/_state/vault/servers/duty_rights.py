# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a credential's rights in the engine with a duty's policy, whose only source is the role vault."""

from __future__ import annotations

import json
import re
from pathlib import Path

from .....module_utils._base.errors import VaultError
from .login_errors import build_policy_error
from .server import Server

_TEMPLATES = Path(__file__).parents[5] / "roles/vault/templates"
_STANZA = re.compile(r'path "(.*)" \{\s*capabilities = (.*)')
_ENDPOINT = "sys/capabilities-self"


def require(server: Server, duty: str) -> None:
    """Raise VaultForbidden unless the credential has every right of a duty. This takes one HTTP request."""
    needed = _read_policy(duty, server.options.mount)
    # The server answers for paths, not for patterns. No narrower stanza matches this name.
    examples = {pattern: re.sub("[*+]", "any", pattern) for pattern in needed}
    response = server.request("post", _ENDPOINT, {"paths": list(examples.values())})
    if response.status == 403:
        raise build_policy_error("use", _ENDPOINT)
    granted = response.body.get("data")
    if response.status != 200 or not isinstance(granted, dict):
        raise VaultError(f"the vault cannot list this credential's rights: {response.status} {response.errors}")

    missing = []
    for pattern, capabilities in needed.items():
        held = granted.get(examples[pattern]) or []
        lacking = [capability for capability in capabilities if capability not in held]
        if lacking and "root" not in held:
            missing.append(f"{pattern} ({', '.join(lacking)})")
    if missing:
        raise build_policy_error("use", ", ".join(missing))


def _read_policy(duty: str, mount: str) -> dict[str, list[str]]:
    """Return, by path pattern, the capabilities that a duty has in the engine, without the optional ones to scan."""
    import jinja2  # lazy: keyops-agent opens vaults too, and does not need this library

    environment = jinja2.Environment(loader=jinja2.FileSystemLoader(_TEMPLATES))  # noqa: S701  # HCL, not HTML
    environment.filters["to_json"] = json.dumps
    template = environment.get_template(f"{duty}.hcl.j2")
    text = template.render(mount=mount, approle="", renews=False, supports_scan=False)
    return {path: json.loads(rights) for path, rights in _STANZA.findall(text) if path.startswith(f"{mount}/")}
