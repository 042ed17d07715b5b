# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The folders are the layers, and an import never points back up (docs/internals/source-layout.md)."""

from __future__ import annotations

import ast
import functools
import graphlib
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness.imports import parse
from plays import agent_steps

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths

PLUGINS = Path(__file__).parents[2] / "plugins"
PREFIX = "ansible_collections.keyops.lifecycle.plugins."

SIDES = (PLUGINS / "module_utils", PLUGINS / "plugin_utils")
#: The row of a README's table for the files that no other row names.
OTHER_FILES = "the other files"

#: What each side may import of the collection.
MAY_IMPORT = {
    "__init__.py": {"plugin_utils"},  # only the check of versions (test_old_controller.py)
    "module_utils": {"module_utils"},
    "modules": {"module_utils"},
    "plugin_utils": {"module_utils", "plugin_utils"},
    "action": {"module_utils", "modules", "plugin_utils"},
    "callback": {"plugin_utils"},
    "filter": {"module_utils", "plugin_utils"},
    "test": {"module_utils", "plugin_utils"},
    "lookup": {"module_utils", "plugin_utils"},
    "doc_fragments": {"doc_fragments"},
}
MODULES_MAY = ("module_utils._tasks", "module_utils._module", "module_utils._base.option_specs")
ANSIBLE_MAY = ("module_utils/_module.py", "plugin_utils/_ansible/", "callback/", "filter/", "lookup/", "test/")

MODULES = {path.stem for path in (PLUGINS / "modules").glob("*.py")}


def files() -> list[Path]:
    return sorted(PLUGINS.rglob("*.py"))


@functools.cache
def imported(path: Path) -> list[str]:
    """Full names of what a file imports, in functions and under conditions too."""
    names = []
    for node in ast.walk(parse(path)):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names += [f"{node.module}.{alias.name}" for alias in node.names]
    return names


def own(path: Path) -> list[str]:
    return [name[len(PREFIX) :] for name in imported(path) if name.startswith(PREFIX)]


def test_own_imports_are_relative_and_are_seen() -> None:
    assert not [path for path in files() if "from ansible_collections" in path.read_text()]
    names = own(PLUGINS / "plugin_utils/_roles/routines/routine.py")
    assert {"plugin_utils._roles.routines.run.Run", "plugin_utils._roles.errands.order"} <= set(names)
    assert "module_utils._base.errors.KeyopsError" in names


def test_imports_point_one_way() -> None:
    assert len(files()) > 500
    for path in files():
        check_imports(path)


def test_each_allowed_import_of_modules_is_used() -> None:
    used = {name for path in PLUGINS.glob("modules/*.py") for name in own(path)}
    for allowed in MODULES_MAY:
        assert any(name.startswith(allowed) for name in used), allowed


def check_imports(path: Path) -> None:
    side = path.relative_to(PLUGINS).parts[0]
    for name in own(path):
        assert name.split(".")[0] in MAY_IMPORT[side], f"{path}: {side} may not import {name}"
        if side == "modules":
            assert name.startswith(MODULES_MAY), f"{path}: a module imports its flow only, not {name}"


def imported_files(path: Path) -> set[Path]:
    names = {candidate for name in own(path) for candidate in (name, name.rpartition(".")[0])}
    return {file for name in names if (file := PLUGINS / (name.replace(".", "/") + ".py")).exists()}


def test_no_import_cycle_even_inside_functions() -> None:
    order = graphlib.TopologicalSorter({path: imported_files(path) for path in files()}).static_order()
    assert set(order) == set(files())


def below_entry_files() -> list[Path]:
    return [path for path in (PLUGINS / "plugin_utils").rglob("*.py") if path.parent.name != "_tasks"]


def test_entry_files_and_flows_are_named_after_their_modules_or_steps() -> None:
    names = {*MODULES, *agent_steps.SPECS, "agent_post_quantum_key"}
    for side in ("plugin_utils", "module_utils"):
        assert {path.stem for path in (PLUGINS / side / "_tasks").glob("*.py")} <= names


@functools.cache
def read_rows(directory: Path) -> dict[str, int]:
    """Return the row of each name in the table of a directory's README. Without a table, it is one layer."""
    cells = re.findall(r"^\| (.+?) \|", (directory / "README.md").read_text(), re.MULTILINE)
    rows = {}
    for number, cell in enumerate(cells[1:]):
        for name in cell.split(", "):
            rows[name.strip("`/")] = number
    return rows


def find_rank(side: Path, path: Path) -> tuple[int, int]:
    """Return the row of a file's group, and its row within that group."""
    group, *below = path.relative_to(side).parts
    group_row = read_rows(side)[group]
    rows = read_rows(side / group) if below else {}
    if not rows:
        return group_row, 0
    return group_row, rows[below[0] if below[0] in rows else OTHER_FILES]


def list_children(directory: Path) -> set[str]:
    return {path.relative_to(directory).parts[0] for path in directory.rglob("*.py")}


@pytest.mark.parametrize("side", SIDES, ids=lambda side: side.name)
def test_readmes_name_exactly_the_layers(side: Path) -> None:
    assert set(read_rows(side)) == list_children(side)
    groups = [side / name for name in read_rows(side) if not name.endswith(".py")]
    for group in filter(read_rows, groups):
        children = list_children(group)
        if OTHER_FILES in read_rows(group):
            children = {OTHER_FILES if name.endswith(".py") else name for name in children}
        assert set(read_rows(group)) == children, group


@pytest.mark.parametrize("side", SIDES, ids=lambda side: side.name)
def test_no_file_imports_a_later_layer(side: Path) -> None:
    for path in side.rglob("*.py"):
        for other in imported_files(path):
            if side in other.parents:
                assert find_rank(side, other) <= find_rank(side, path), f"{path} may not import {other}"


def list_files_below(*directories: str) -> set[Path]:
    """Return the source files in these directories of plugins/. Each must have some."""
    found = set()
    for directory in directories:
        sources = set((PLUGINS / directory).rglob("*.py"))
        assert sources, f"{directory} has no source files"
        found |= sources
    return found


def test_decryption_of_data_obtains_no_keys_itself() -> None:
    key_sources = list_files_below("module_utils/_custody/release", "module_utils/_lifecycle", "module_utils/_stores")
    for path in list_files_below("module_utils/_data_recovery/decryption"):
        assert not imported_files(path) & key_sources, path


def test_only_entry_files_see_the_task() -> None:
    """By its type, or as a parameter of that name."""
    seeing = {
        path.stem
        for path in below_entry_files()
        if any(".controller_task" in name for name in own(path))
        or any(isinstance(node, ast.arg) and node.arg == "task" for node in ast.walk(ast.parse(path.read_text())))
    }
    assert seeing == {"lifecycle_action"}


def test_only_the_codec_signs_statements() -> None:
    assert [path.name for path in files() if "dsse.sign(" in path.read_text()] == ["codec.py"]


def test_only_the_thin_layers_see_ansible() -> None:
    seen = {path for path in files() if any(name.split(".")[0] == "ansible" for name in imported(path))}
    names = [str(path.relative_to(PLUGINS)) for path in seen]
    assert not [name for name in names if not name.startswith(ANSIBLE_MAY)]
    for allowed in ANSIBLE_MAY:
        assert any(name.startswith(allowed) for name in names), allowed


def list_run_time_imports(node: ast.AST) -> list[str]:
    """Return the full names of what a file imports, in functions too, but not only for the type checker."""
    if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
        return []
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    if isinstance(node, ast.ImportFrom):
        return [str(node.module), *(f"{node.module}.{alias.name}" for alias in node.names)]
    return [name for child in ast.iter_child_nodes(node) for name in list_run_time_imports(child)]


@functools.cache
def list_agent_imports() -> dict[Path, tuple[str, list[str]]]:
    """Return, for each file that keyops-agent can load, the chain of imports that leads to it, and its own imports."""
    agent = PLUGINS.parent / "agent/keyops_agent"
    modules = set(re.findall(r'Question\("(\w+)"', (agent / "questions.py").read_text()))
    assert len(modules) > 5
    waiting = list(agent.glob("*.py"))
    waiting += [
        PLUGINS / side / "_tasks" / f"{name}.py" for side in ("plugin_utils", "module_utils") for name in modules
    ]
    importers = dict.fromkeys(waiting, "keyops-agent")
    imports = {}
    while waiting:
        path = waiting.pop()
        names = list_run_time_imports(parse(path))
        imports[path] = (f"{importers[path]} -> {path.name}", names)
        for name in names:
            file = PLUGINS / (name.removeprefix(PREFIX).replace(".", "/") + ".py")
            if name.startswith(PREFIX) and file.exists() and file not in importers:
                importers[file] = f"{importers[path]} -> {path.name}"
                waiting.append(file)
    return imports


def test_the_agents_command_needs_no_ansible() -> None:
    for chain, names in list_agent_imports().values():
        assert "ansible" not in {name.split(".")[0] for name in names}, chain


POSIX_MODULES = {
    "crypt",
    "curses",
    "fcntl",
    "grp",
    "posix",
    "pty",
    "pwd",
    "readline",
    "resource",
    "syslog",
    "termios",
    "tty",
}
#: Imports the modules in its arguments without the parts of the standard library that Windows lacks.
IMPORT_WITHOUT_POSIX = """
import importlib, os, shutil, signal, subprocess, sys, tempfile
sys.modules.update(fcntl=None, grp=None, pwd=None, resource=None)
del os.O_CLOEXEC, os.O_DIRECTORY, os.O_NOCTTY, os.O_NOFOLLOW, os.O_NONBLOCK, signal.SIGKILL, signal.SIGALRM
del os.fchown, os.fork, os.getegid, os.geteuid, os.getuid, os.pread, os.pwrite, os.register_at_fork, os.uname
for name in sys.argv[1:]:
    importlib.import_module(name)
"""


def test_the_agent_imports_no_module_that_windows_lacks() -> None:
    for path, (chain, names) in list_agent_imports().items():
        if path.name not in ("portability.py", "posix_system.py"):
            assert not POSIX_MODULES & {name.split(".")[0] for name in names}, chain
        assert path.name == "system.py" or "keyops_agent.posix_system" not in names, chain


def test_the_agents_shared_code_loads_without_posix() -> None:
    shared = [path.relative_to(PLUGINS) for path in list_agent_imports() if PLUGINS in path.parents]
    names = [PREFIX + ".".join(path.with_suffix("").parts) for path in shared]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    subprocess.run([sys.executable, "-c", IMPORT_WITHOUT_POSIX, *names], check=True, env=environment)


def test_archiving_ships_no_opening_code() -> None:
    """What key_archive ships to a host (everything that its imports reach) does not open sealed keys."""
    reached: set[str] = set()
    waiting = ["module_utils._tasks.key_archive"]
    while waiting:
        name = waiting.pop()
        path = PLUGINS / (name.replace(".", "/") + ".py")
        if name not in reached and path.exists():
            reached.add(name)
            waiting += [candidate for module in own(path) for candidate in (module, module.rpartition(".")[0])]
    assert "module_utils._custody.sealing.seal_key" in reached
    opening = {"cms_open", "open_key", "shares_combine", "wrapped_key_open", "unwrapping"}
    assert opening <= {path.stem for path in files()}
    assert not {name for name in reached if name.rsplit(".", 1)[1] in opening}


def test_hosts_load_what_their_keys_need() -> None:
    """A host compiles all that it imports, in every call. A re-run for key files needs none of these subjects."""
    flows = ("applied_keys", "private_key", "key_archive", "csr", "key_certificate")
    used = [f"_tasks.{flow}" for flow in flows]
    used += [f"_stores.files.{part}" for part in ("generation", "sealing", "signing")]
    unused = [f"_pki/{subject}" for subject in ("tokens", "statements", "ca", "discovery", "disks")]
    unused += ["_custody/sealing", "_lifecycle/pkcs12"]
    assert list_files_below(*(f"module_utils/{directory}" for directory in unused))
    prefixes = tuple(f"{PREFIX}module_utils.{directory.replace('/', '.')}." for directory in unused)
    program = "".join(f"import {PREFIX}module_utils.{name}\n" for name in used)
    program += f"import sys; print(*(name for name in sys.modules if name.startswith({prefixes})))"
    path = {"PYTHONPATH": os.pathsep.join(sys.path)}
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, env=path)
    assert done.stdout.split() == []


def find_files_with(pattern: str) -> set[str]:
    """Return the names of the collection's and the agent's source files that match a regular expression."""
    sources = [*files(), *(PLUGINS.parent / "agent" / "keyops_agent").glob("*.py")]
    return {path.name for path in sources if re.search(pattern, path.read_text())}


def test_only_the_loader_loads_certificates() -> None:
    assert find_files_with(r"load_(der|pem)_x509_certificate") == {"x509_loading.py"}
    assert find_files_with(r"\bInvalidVersion\b") == {"x509_loading.py", "crl_import.py"}  # CRLs have versions too


def test_only_the_builders_and_the_catalogue_spell_vault_paths() -> None:
    assert find_files_with(rf"""["']({"|".join(paths.PREFIXES)})/""") == {"paths.py", "kinds.py"}
    assert find_files_with(r"\bpaths\.[A-Z_]+( \+|\})") == set()


#: The readers and paths of the notes from which the ledger computes a standing, and who else may use each.
NOTES_OF_STANDING = {
    r"bans\.parse|host_states\.(read|parse)_reports?|departures\.(read_key_owners|parse_report)": set(),
    r"reported_revocations\.find|revoked_cas\.read_index": set(),
    r"paths\.(host_state|owner_state|departed_key|revocation|reported_revocation|tainted_ca|affected_ca)": set(),
    r"paths\.(HOST_STATES|OWNER_STATES|DEPARTED_KEYS|REVOKED|REPORTED_REVOCATIONS|TAINTED_CAS|AFFECTED_CAS)": {
        "rare_objects",  # it only saves requests for these paths
    },
    r"paths\.(ban|BANS)": {"rare_objects", "vault_merge"},  # also for a merge's plan
    r"departures\.read_states|decisions\.(read_holds|parse_hold)": set(),
    # Each of these answers has only some of the causes of a revocation.
    r"certificate_standing\.find_revoked_in_incidents": {"revocations", "tasks_issuer"},
    r"certificate_standing\.list_noted_as_revoked": {"revocation_notes"},
    r"certificate_standing\.find_directly_revoked": {"host_retirement"},
    r"certificate_standing\.(find_from_revoked_cas|read_cas)": {"revoked_issuers"},
}


def test_rules_ask_the_ledger_for_a_standing() -> None:
    rules = list_files_below("plugin_utils") - list_files_below("plugin_utils/_state/ledger")
    sources = {path: "\n".join([path.read_text(), *own(path)]) for path in rules}
    for names, allowed in NOTES_OF_STANDING.items():
        users = {path.stem for path, source in sources.items() if re.search(rf"({names})\b", source)}
        assert users == allowed, names


def list_files_outside(directory: str) -> list[Path]:
    """Return the collection's and the agent's source files for the controller, except those in one directory."""
    sources = [*files(), *(PLUGINS.parent / "agent" / "keyops_agent").glob("*.py")]
    excluded = list_files_below("module_utils", f"plugin_utils/{directory}")
    return [path for path in sources if path not in excluded]


def list_used_members(path: Path, package: str) -> set[str]:
    """Return each ``module.member`` of a package that a file imports or uses, under whatever name."""
    tree = parse(path)
    used = set()
    modules = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            assert not any(alias.name.startswith(PREFIX + package) for alias in node.names), f"{path}: use from"
        elif isinstance(node, ast.ImportFrom) and node.module == PREFIX + package:
            modules.update({alias.asname or alias.name: alias.name for alias in node.names})
        elif isinstance(node, ast.ImportFrom) and str(node.module).startswith(f"{PREFIX}{package}."):
            used.update(f"{str(node.module).rpartition('.')[2]}.{alias.name}" for alias in node.names)
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in modules:
            used.add(f"{modules[node.value.id]}.{node.attr}")
    return used


#: The members of ``_state/ledger/entries/`` that any file may use: types, the values that notes store, and writers.
OPEN_MEMBER = re.compile(r"[A-Z]\w*|(add|record|set|update)(_\w+)?")
#: The writers with other names, and the functions that prepare what is written.
OTHER_WRITERS = {
    "ca_copies.parse",
    "chosen_certificates.propose",
    "freezes.freeze",
    "item_descriptions.build_name",
    "key_holders.index_hosts",
    "key_notes.decode_certificates",
    "key_notes.parse_certificate",
    "observed_keys.drop_certificate",
    "observed_keys.forget",
    "observed_keys.respell",
    "owner_notes.find_changes",
    "reported_revocations.list_digests",
}
#: The plain reads of one kind of note, and the directories that may use each. A read whose result is filtered, or is
#: combined with other notes, belongs in a file of the ledger.
PLAIN_READS = {
    "ca_copies.read": {"_certificates", "trust"},
    "chosen_certificates.find_ends": {"operations"},
    "chosen_certificates.read_claims": {"operations"},
    "departures.list_unfinished": {"people"},
    "departures.list_with_open_steps": {"people"},
    "engine_mounts.read": {"_certificates"},
    "entry_issuers.read": {"people", "status"},
    "file_form_notes.read": {"_tasks"},
    "observed_keys.collect_changes": {"_tasks"},
    "fresh_successors.find": {"rotation"},
    "group_notes.read": {"membership"},
    "handover_notes.read": {"membership"},
    "issuer_notes.read": {"_certificates", "rotation", "issuer_kinds"},
    "issuer_notes.read_by_digest": {"_certificates"},
    "managed_keys.find_undeclared": {"loop"},
    # The status and the audit show the sightings.
    "observed_cas.read_all": {"status"},
    "observed_keys.read_all": {"audit", "loop", "status"},
    # Agents see and sign the freezes as they are stored, and the audit must not add one twice.
    "freezes.read_contents": {"_tasks", "keyops_agent"},
    "freezes.read_evidence": {"_tasks"},
    "freezes.read_unfreeze_approvals": {"_tasks"},
}


def test_only_the_ledger_evaluates_entries() -> None:
    readers: dict[str, set[str]] = {}
    used = set()
    for path in list_files_outside("_state/ledger"):
        if any(".ledger.entries" in name for name in own(path)):
            members = list_used_members(path, "plugin_utils._state.ledger.entries")
            used |= members
            for name in members - OTHER_WRITERS:
                if not OPEN_MEMBER.fullmatch(name.partition(".")[2]):
                    readers.setdefault(name, set()).add(path.parent.name)
    assert readers == PLAIN_READS
    assert used >= OTHER_WRITERS


#: The builders of the paths at which no notes are stored, but archives, events, signed statements and letters.
PATHS_WITHOUT_NOTES = {
    *("record", "records_of", "sealed_key", "share", "layered_share", "event", "delivery"),
    *("recovery_request", "approval", "approvals_of", "letter", "letter_reply", "mailbox"),
    *("handover", "replacement", "succession", "successions_of", "takeover", "deposit_index", "deposit_receipt"),
}


def test_only_the_ledger_and_copies_build_the_paths_of_notes() -> None:
    assert vars(paths).keys() >= PATHS_WITHOUT_NOTES
    builders = set()
    for path in list_files_outside("_state"):
        if any(".formats.paths" in name for name in own(path)):
            members = list_used_members(path, "module_utils._base.formats")
            names = {name.removeprefix("paths.") for name in members if name.startswith("paths.")}
            if any(name.islower() for name in names - PATHS_WITHOUT_NOTES):
                builders.add(path.stem)
    copiers = {"escrow_deposit", "excerpts", "vault_merge"}  # to a deposit, to a letter, and from another vault
    assert builders == {*copiers, "signing_response"}  # a freeze stores the path of its evidence


def test_only_two_files_of_the_controller_use_private_parts_of_ansible() -> None:
    """test_private_names.py checks each name of their table."""
    members = r"\.(_display|_play_context|_shared_loader_obj|_execute_module|raw_get|get_play|get_ds)\b"
    assert find_files_with(members) == {"module_runner.py"}
    plugins = [path for path in files() if path.parent.name in ("action", "callback", "lookup", "_ansible")]
    assert [path.name for path in plugins if re.search(r"\._(task|connection)\b", path.read_text())] == [
        "module_runner.py"
    ]
    assert find_files_with(r"\bprivate_names\.(?!py\b)\w") == {"ansible_internals.py", "module_runner.py"}
    # If such an import failed, no playbook would load.
    assert find_files_with(r"(from|import) ansible\.(_|executor|inventory|playbook|template|vars|\S*\._)") == set()
