# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only the listed files depend on an issuer's kind or a vault backend's name. Others ask ``Issuer`` or ``Backend``."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.registry import KINDS
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.backends import BACKENDS
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import describe_address

ROOT = Path(__file__).parents[2]
SEARCHED = ("plugins", "agent/keyops_agent", "roles", "playbooks")
ISSUER_KINDS = "plugins/plugin_utils/_certificates/issuer_kinds/"

KIND = f"({'|'.join(KINDS)})"
COMPARED = r"(==|!=| in|startswith) ?[(\[]?"

#: The ways to depend on a kind, with an example of each.
ISSUER_TESTS = {
    rf"{COMPARED}[\"']{KIND} ?[\"']": 'if group["kind"] == "acme":',
    rf"[\"']{KIND}[\"'] (not )?in ": 'if "authority" in issuer:',
    rf"issuer\S*(\[|\.get\()[\"']{KIND}[\"']": 'offer["issuer"].get("pki")',
    rf"issuer\.{KIND} (\| default|is (not )?defined)": "when: keyops_issuer.acme is defined",
    r"= (option_specs\.)?SELF_SIGNED\b": "if issuer == SELF_SIGNED:",
    r"SELF_SIGNED (not )?in ": "if SELF_SIGNED in issuer:",
    r"issuer_kinds(\.| import )\w+_issuer\b": "from .issuer_kinds.tasks_issuer import TasksIssuer",
}
BACKEND_TESTS = {
    rf"{COMPARED}[\"']({'|'.join(BACKENDS)}) ?[\"']": 'if vault.address.startswith("sqlite "):',
    rf"backends(\.| import )({'|'.join(BACKENDS).upper()})\b": "if backend is backends.OPENBAO:",
}

INVENTORY = "reads the unvalidated inventory, in a layer below the issuers"
BARE_NAME = "the option issuer may be the bare name self_signed"
ERRANDS = "each kind has its own errands, in a layer above the issuers"

MAY_TEST_ISSUER = {
    "_ansible/chain_files.py": INVENTORY,
    "_ansible/declared_cas.py": INVENTORY,
    "_certificates/current_certificates.py": "supplies the issuer_id of a CA whose certificate does not exist yet",
    "_certificates/issuers.py": BARE_NAME,
    "_certificates/placeholders.py": "hosts store the issuer_id self_signed",
    "_certificates/replacements.py": "the stored issuer_id shows whether a certificate needs a chain",
    "_certificates/server_names.py": "recognizes the subjects that release 1.2.0 wrote for ACME",
    "_items/typed.py": BARE_NAME,
    "_roles/errands/kinds.py": ERRANDS,
    "_roles/routines/certification.py": ERRANDS,
    "_roles/routines/revoke.py": "the result waiting of issuer_revocation names the kind",
    "_workflows/validation/people_checks.py": BARE_NAME,
    "roles/audit/vars/main.yml": "selects a CA's public settings from each host's variables",
}
MAY_TEST_BACKEND = {
    "_state/vault/open.py": "opens each backend",
    "plugins/action/_create_vault.py": "it creates only a SQLite vault, and sends a server to the role vault",
    "roles/vault/tasks/main.yml": "the role configures only OpenBao and HashiCorp Vault",
}


@pytest.fixture(scope="module")
def sources() -> dict[str, str]:
    assert all((ROOT / directory).is_dir() for directory in (*SEARCHED, ISSUER_KINDS))
    return {
        str(path.relative_to(ROOT)): path.read_text()
        for directory in SEARCHED
        for path in (ROOT / directory).rglob("*")
        if path.suffix in (".py", ".yml", ".j2")
    }


def find_files(patterns: dict[str, str], sources: dict[str, str]) -> set[str]:
    return {
        name.removeprefix("plugins/plugin_utils/")
        for name, text in sources.items()
        if any(re.search(pattern, text) for pattern in patterns)
    }


@pytest.mark.parametrize(("pattern", "example"), [*ISSUER_TESTS.items(), *BACKEND_TESTS.items()])
def test_each_way_to_test_a_name_is_recognized(pattern: str, example: str) -> None:
    assert re.search(pattern, example)


def test_only_the_listed_files_test_an_issuer_kind(sources: dict[str, str]) -> None:
    outside = {name: text for name, text in sources.items() if not name.startswith(ISSUER_KINDS)}
    assert find_files(ISSUER_TESTS, outside) == set(MAY_TEST_ISSUER)


def test_only_the_listed_files_test_a_backend_name(sources: dict[str, str]) -> None:
    assert find_files(BACKEND_TESTS, sources) == set(MAY_TEST_BACKEND)


def test_each_choice_of_the_option_has_a_backend() -> None:
    assert set(BACKENDS) == set(option_specs.VAULT["vault"]["options"]["backend"]["choices"])


@pytest.mark.parametrize(
    ("backend", "address"),
    [
        (None, "sqlite /keyops/vault"),
        ("sqlite", "sqlite /keyops/vault"),
        ("openbao", "openbao https://vault.example.com mount keys namespace team"),
    ],
)
def test_addresses_keep_the_text_that_events_store(backend: str | None, address: str) -> None:
    server = {"url": "https://vault.example.com", "mount": "keys", "namespace": "team", "token": "s.Xq7Lm2Rv9Tz4"}
    options = server if backend == "openbao" else {"path": "/keyops/./vault"}
    defaults = {name: spec.get("default") for name, spec in option_specs.VAULT["vault"]["options"].items()}
    assert describe_address({**defaults, **options, "backend": backend}) == address
