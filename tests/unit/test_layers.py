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
from collections.abc import Sequence
from pathlib import Path

import pytest
import yaml
from harness.imports import parse

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths

PLUGINS = Path(__file__).parents[2] / "plugins"
PREFIX = "ansible_collections.keyops.lifecycle.plugins."

#: Rank of the layers in module_utils, by the first part of the name behind it; a file imports its own rank and lower
#: ones.
HOST_LAYERS = [
    ["_protocol"],
    ["_remedies", "_errors", "_algorithms", "_options", "_masking", "_importing", "_supported", "_mistaken_secrets"],
    ["_predictions", "_platform", "_logins", "_fips", "_sync_points", "_step_server"],
    ["_model", "_host_task"],
    ["_formats"],
    ["_fs"],
    ["_tokens"],
    ["_stores.capabilities", "_stores.location", "_stores.spellings", "_stores.batches"],
    ["_receipts", "_exports"],
    ["_keys", "_statements"],
    ["_usage", "_sealing", "_disks"],
    ["_discovery"],
    ["_ca"],
    ["_data"],
    ["_recovery", "_delivery"],
    ["_membership"],
    ["_key_access"],
    ["_certification"],
    ["_generation"],
    ["_rotation"],
    ["_archiving"],
    ["_key_recovery"],
    ["_export"],
    ["_people"],
    ["_inspection"],
    ["_stores"],
    ["_inspection.proposals"],
    ["_data_recovery", "_rehearsal"],
    ["_vault_match", "_module"],
    ["_tasks"],
]
RANK = {name: rank for rank, names in enumerate(HOST_LAYERS) for name in names}

#: What each side may import of the collection.
MAY_IMPORT = {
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

#: The subjects in plugin_utils. A file imports its own subject and earlier ones.
SUBJECTS = [
    "_vault",
    "_log",
    "_ledger",
    "_items",
    "_ansible",
    "_policy",
    "_certificates",
    "_archive",
    "_disks",
    "_owners",
    "_approvals",
    "_membership",
    "_retention",
    "_escrow",
    "_copies",
    "_declaration",
    "_batches",
    "_recoverability",
    "_removal",
    "_operations",
    "_provisioning",
    "_trust",
    "_rotation",
    "_host_survey",
    "_status",
    "_audit",
    "_report",
    "_letters",
    "_incidents",
    "_people",
    "_validation",
    "_tasks",
    "_errands",
    "_routines",
]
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


@pytest.mark.system
def test_imports_point_one_way() -> None:
    assert len(files()) > 500
    for path in files():
        check_imports(path)


def find_layer(parts: Sequence[str]) -> str:
    """Return the layer of a name below module_utils. Some files have another layer than their directory."""
    file = ".".join(parts[:2])
    return file if file in RANK else parts[0]


def check_imports(path: Path) -> None:
    side = path.relative_to(PLUGINS).parts[0]
    for name in own(path):
        assert name.split(".")[0] in MAY_IMPORT[side], f"{path}: {side} may not import {name}"
        if side == "modules":
            assert name.startswith(MODULES_MAY), f"{path}: a module imports its flow only, not {name}"
        if side == "module_utils":
            here = find_layer(path.relative_to(PLUGINS / "module_utils").with_suffix("").parts)
            layer = find_layer(name.split(".")[1:])
            assert RANK[layer] <= RANK[here], f"{path}: {here} may not import {layer}"


def imported_files(path: Path) -> set[Path]:
    names = {candidate for name in own(path) for candidate in (name, name.rpartition(".")[0])}
    return {file for name in names if (file := PLUGINS / (name.replace(".", "/") + ".py")).exists()}


def test_no_import_cycle_even_inside_functions() -> None:
    order = graphlib.TopologicalSorter({path: imported_files(path) for path in files()}).static_order()
    assert set(order) == set(files())


def below_entry_files() -> list[Path]:
    return [path for path in (PLUGINS / "plugin_utils").rglob("*.py") if path.parent.name != "_tasks"]


def test_entry_files_and_flows_are_named_after_their_modules() -> None:
    for side in ("plugin_utils", "module_utils"):
        assert {path.stem for path in (PLUGINS / side / "_tasks").glob("*.py")} <= MODULES


def test_subjects_import_earlier_subjects_and_no_entry_file() -> None:
    root = PLUGINS / "plugin_utils"
    assert {path.relative_to(root).parts[0] for path in root.rglob("*.py")} == set(SUBJECTS)

    def rank(path: Path) -> int:
        return SUBJECTS.index(path.relative_to(root).parts[0])

    pairs = [(path, other) for path in below_entry_files() for other in imported_files(path) if root in other.parents]
    assert [(one.name, other.name) for one, other in pairs if rank(other) > rank(one)] == []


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
    assert not [path for path in seen if not str(path.relative_to(PLUGINS)).startswith(ANSIBLE_MAY)]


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
        if path.name not in ("_base/portability.py", "posix_system.py"):
            assert not POSIX_MODULES & {name.split(".")[0] for name in names}, chain
        assert path.name == "system.py" or "keyops_agent.posix_system" not in names, chain


def test_the_agents_shared_code_loads_without_posix() -> None:
    shared = [path.relative_to(PLUGINS) for path in list_agent_imports() if PLUGINS in path.parents]
    names = [PREFIX + ".".join(path.with_suffix("").parts) for path in shared]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    subprocess.run([sys.executable, "-c", IMPORT_WITHOUT_POSIX, *names], check=True, env=environment)


def test_every_layer_is_named_here() -> None:
    layers = {
        path.name.removesuffix(".py")
        for path in (PLUGINS / "module_utils").iterdir()
        if path.name[0] == "_" and path.name != "__pycache__"
    }
    assert layers == {name.partition(".")[0] for name in RANK}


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
    assert not {name for name in reached if name.rsplit(".", 1)[1] in opening}


def test_hosts_load_what_their_keys_need() -> None:
    """A host compiles all that it imports, in every call. A re-run for key files needs none of these subjects."""
    flows = ("provisioned_keys", "private_key", "key_archive", "csr", "key_certificate")
    used = [f"_tasks.{flow}" for flow in flows]
    used += [f"_stores.files.{part}" for part in ("generation", "sealing", "signing")]
    unused = ("_tokens", "_sealing", "_statements", "_ca", "_discovery", "_disks", "_delivery")
    prefixes = tuple(f"{PREFIX}module_utils.{subject}." for subject in unused)
    program = "".join(f"import {PREFIX}module_utils.{name}\n" for name in used)
    program += f"import sys; print(*(name for name in sys.modules if name.startswith({prefixes})))"
    path = {"PYTHONPATH": os.pathsep.join(sys.path)}
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, env=path)
    assert done.stdout.split() in ([], [f"{PREFIX}module_utils._base.locations.uri"])


def test_names_of_an_earlier_release_lead_to_modules() -> None:
    routing = yaml.safe_load((PLUGINS.parent / "meta" / "runtime.yml").read_text())["plugin_routing"]
    assert routing["modules"] == routing["action"]
    for entry in routing["modules"].values():
        name = entry["redirect"].removeprefix("keyops.lifecycle.")
        assert (PLUGINS / "modules" / f"{name}.py").exists()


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
    r"paths\.(ban|BANS)": {"rare_objects", "vault_facts", "vault_merge"},  # also for a finding, and a merge's plan
    r"departures\.read_states|decisions\.(read_holds|parse_hold)": set(),
    # Each of these answers has only some of the causes of a revocation.
    r"certificate_standing\.find_revoked_in_incidents": {"revocations", "tasks_issuer"},
    r"certificate_standing\.list_revoked_in_incidents": {"revocation_notes"},
    r"certificate_standing\.find_directly_revoked": {"host_retirement"},
    r"certificate_standing\.(find_from_revoked_cas|read_cas)": {"revoked_issuers"},
}


def test_rules_ask_the_ledger_for_a_standing() -> None:
    rules = [path for path in (PLUGINS / "plugin_utils").rglob("*.py") if "_ledger" not in path.parts]
    sources = {path: "\n".join([path.read_text(), *own(path)]) for path in rules}
    for names, allowed in NOTES_OF_STANDING.items():
        users = {path.stem for path, source in sources.items() if re.search(rf"({names})\b", source)}
        assert users == allowed, names


def list_files_outside(*subjects: str) -> list[Path]:
    """Return the collection's and the agent's source files for the controller, except those of these subjects."""
    sources = [*files(), *(PLUGINS.parent / "agent" / "keyops_agent").glob("*.py")]
    return [path for path in sources if not {"module_utils", *subjects} & set(path.relative_to(PLUGINS.parent).parts)]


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
    "ca_copies.read": {"_certificates", "_trust"},
    "chosen_certificates.find_ends": {"_operations"},
    "chosen_certificates.read_claims": {"_operations"},
    "departures.list_unfinished": {"_people"},
    "engine_mounts.read": {"_certificates"},
    "entry_issuers.read": {"_status"},
    "fresh_successors.find": {"_rotation"},
    "handover_notes.read": {"_membership"},
    "issuer_notes.read": {"_rotation", "issuer_kinds"},
    "issuer_notes.read_by_digest": {"_certificates"},
    "managed_keys.find_undeclared": {"_rotation"},
    # The status and the audit show the sightings.
    "observed_cas.read_all": {"_status"},
    "observed_keys.read_all": {"_audit", "_status"},
    # Agents see and sign the freezes as they are stored, and the audit must not add one twice.
    "freezes.read_contents": {"_tasks", "keyops_agent"},
    "freezes.read_evidence": {"_tasks"},
    "freezes.read_unfreeze_approvals": {"_tasks"},
}


def test_only_the_ledger_evaluates_entries() -> None:
    readers: dict[str, set[str]] = {}
    for path in list_files_outside("_ledger"):
        if any("._ledger.entries" in name for name in own(path)):
            for name in list_used_members(path, "plugin_utils._state.ledger.entries") - OTHER_WRITERS:
                if not OPEN_MEMBER.fullmatch(name.partition(".")[2]):
                    readers.setdefault(name, set()).add(path.parent.name)
    assert readers == PLAIN_READS


#: The builders of the paths at which no notes are stored, but archives, events, signed statements and letters.
PATHS_WITHOUT_NOTES = {
    *("record", "records_of", "sealed_key", "share", "layered_share", "event", "delivery"),
    *("recovery_request", "approval", "approvals_of", "letter", "letter_reply", "mailbox"),
    *("handover", "replacement", "succession", "successions_of", "takeover", "deposit_index", "deposit_receipt"),
}


def test_only_the_ledger_and_copies_build_the_paths_of_notes() -> None:
    builders = set()
    for path in list_files_outside("_vault", "_log", "_ledger", "_copies"):
        if any("._formats.paths" in name for name in own(path)):
            members = list_used_members(path, "module_utils._base.formats")
            names = {name.removeprefix("paths.") for name in members if name.startswith("paths.")}
            if any(name.islower() for name in names - PATHS_WITHOUT_NOTES):
                builders.add(path.stem)
    copiers = {"escrow_deposit", "excerpts", "vault_merge"}  # to a deposit, to a letter, and from another vault
    assert builders == {*copiers, "signing_response"}  # a freeze stores the path of its evidence


def test_only_one_file_uses_private_parts_of_ansible() -> None:
    members = r"\.(_display|_play_context|_shared_loader_obj|_execute_module|raw_get|get_play|get_ds)\b"
    assert find_files_with(members) == {"ansible_internals.py"}
    plugins = [path for path in files() if path.parent.name in ("action", "callback", "lookup", "_ansible")]
    assert [path.name for path in plugins if re.search(r"\._(task|connection)\b", path.read_text())] == [
        "ansible_internals.py"
    ]
    assert find_files_with(r"(from|import) ansible\.(_|executor|inventory|playbook|template|vars)") == {
        "ansible_internals.py"
    }
