# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No code can destroy the last copy of a private key without key_removal.py.

Every function that removes or overwrites a file or a token object is listed here with the reason why it is safe.
"""

from __future__ import annotations

import ast
import functools
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.removal_evidence import (
    RemovalEvidence,
)

pytestmark = pytest.mark.guard

ROOT = Path(__file__).resolve().parents[2]
KEY_REMOVAL = "module_utils/_lifecycle/key_access/key_removal.py"

#: Functions that remove or overwrite, and helpers that do so for any caller.
DESTRUCTIVE = re.compile(
    r"""(.*\.)?(
        (safe_files|posix_files|windows_files|_file_system)\.(remove|replace|replace_all) | windows_api\.move
        | os\.(remove|removedirs|rename|renames|replace|truncate|ftruncate|O_TRUNC)
        | shutil\.(?!which$)\w+
        | in_place\.replace_all | importing\.remove | rotation_files\.move | calls\.init_token
        | destroy_object
    ) | .+\.(unlink|destroy|write_bytes|write_text) | (?!.*\buri\.).+\.rename""",
    re.VERBOSE,
)

PRIMITIVE = "a primitive, whose callers are listed"
STATE = "its own file in a state directory, which holds no archived key"
TEMPORARY = "a temporary or lock file that the collection has created"
VAULT = "objects in the vault, which only a decision of the agents destroys"
DECRYPTED = "decrypted data that this module has written, or its report"
CERTIFICATE = "a certificate or CSR at a name that the rotation derives"
NEW_OBJECT = "a token object that this call has just created, and that was never used"
FRAGMENT = "a public key, a certificate, or an unusable fragment that an interrupted run has left"
NO_KEY = "refuses a destination that holds a key (test_key_as_destination.py)"
OWN_FORMAT = "refuses a destination that is not an earlier output"
PERSONAL_FILE = "a person's PKCS#12 file or its page; the decryption keys in it are archived"
OWN_NAME = "a file whose name and ending the collection chooses"

#: By file and function, why it cannot destroy the last copy of a decryption key.
SAFE = {
    "agent/keyops_agent/enrolment.py": {"_save_settings": OWN_NAME, "renew": OWN_NAME, "write_public_file": OWN_NAME},
    "agent/keyops_agent/passphrases.py": {
        "change": "writes the same keys under a new passphrase, and commits before it removes the copies",
        "finish_pending_change": (
            "writes the same keys under a new passphrase, and commits before it removes the copies"
        ),
    },
    "agent/keyops_agent/windows_files.py": {
        "remove": PRIMITIVE,
        "replace_all": PRIMITIVE,
        "_publish_new": "never overwrites",
        "_create_draft": TEMPORARY,
        "remove_abandoned_files": TEMPORARY,
    },
    "module_utils/_lifecycle/archiving/presealed_keys.py": {
        "remove": "the ciphertext of a key that is archived, destroyed with a permit, or was never on its token",
        "write": "the same key, sealed to newer groups",
    },
    "module_utils/_pki/ca/ca_records.py": {
        "Records.add_revocations": OWN_NAME,
        "Records.mark_notes_compared": OWN_NAME,
    },
    "module_utils/_pki/ca/crl.py": {"_sign": OWN_NAME, "_remove_files": OWN_NAME},
    "module_utils/_pki/ca/crl_publication.py": {"_publish_file": OWN_FORMAT},
    "module_utils/_pki/ca/ca_history.py": {"store": OWN_NAME},
    "module_utils/_pki/ca/revocation_index.py": {"update": OWN_NAME},
    "module_utils/_data_recovery/decryption/earlier_outcomes.py": {"remove": STATE, "write": STATE},
    "module_utils/_data_recovery/decryption/efs/efs_decryption.py": {
        "Writer._commit_output": DECRYPTED,
        "Writer._write_content": DECRYPTED,
    },
    "module_utils/_data_recovery/decryption/directory_outputs.py": {
        "_write_group": DECRYPTED,
        "write_outputs": DECRYPTED,
    },
    "module_utils/_data_recovery/decryption/mail/maildir.py": {"_reconcile_with_existing": DECRYPTED},
    "module_utils/_data_recovery/decryption/progress.py": {"Progress.__exit__": STATE, "Progress._write": STATE},
    "module_utils/_data_recovery/decryption/sealed/sealed_directory.py": {
        "_write_checksum_list": DECRYPTED,
        "seal": DECRYPTED,
    },
    "module_utils/_data_recovery/decryption/streamed_output.py": {
        "FileOutput.publish": DECRYPTED,
        "FileOutput.restart": DECRYPTED,
        "create_output": DECRYPTED,
    },
    "module_utils/_data_recovery/decryption/extracted_files.py": {
        "_remove_abandoned": TEMPORARY,
        "create_temporary_directory": TEMPORARY,
    },
    "module_utils/_base/fs/draft_files.py": {"Draft.close": TEMPORARY, "Draft.rename": PRIMITIVE},
    "module_utils/_pki/disks/relayed_keys.py": {"generate": STATE, "delete_one_time_key": STATE},
    "module_utils/_stores/rehearsal/workspace.py": {"Workspace.remove": STATE, "Workspace._destroy_objects": FRAGMENT},
    "module_utils/_base/export_history.py": {"write": STATE},
    "module_utils/_lifecycle/people/address_book.py": {"publish": OWN_NAME, "unpublish": OWN_NAME},
    "module_utils/_lifecycle/people/delivery_receipts.py": {"write": STATE},
    "module_utils/_lifecycle/people/table_files.py": {"write": OWN_NAME},
    "module_utils/_lifecycle/people/releases.py": {
        "withdraw": PERSONAL_FILE,
        "_stage": PERSONAL_FILE,
        "_remove_staged": PERSONAL_FILE,
        "_give_name": "refuses a destination that exists",
    },
    "module_utils/_lifecycle/people/work_directories.py": {
        "WorkDirectory.write_record": STATE,
        "WorkDirectory.write_package": PERSONAL_FILE,
        "WorkDirectory.remove_package": PERSONAL_FILE,
        "WorkDirectory.remove": "refuses a directory that has a key file",
    },
    "module_utils/_base/fs/posix_files.py": {"remove": PRIMITIVE, "replace_all": PRIMITIVE},
    "module_utils/_base/fs/safe_files.py": {"remove": PRIMITIVE, "replace_all": PRIMITIVE},
    "module_utils/_tasks/csr.py": {"_write_csrs": NO_KEY, "_move_former_csr": NO_KEY},
    "module_utils/_lifecycle/certification/held_requests.py": {"remove": STATE, "store": STATE},
    "module_utils/_lifecycle/certification/installed_certificates.py": {"store": STATE},
    "module_utils/_stores/tokens/stored_csrs.py": {"StoredCsrs.remove": STATE, "StoredCsrs.store": STATE},
    "module_utils/_stores/tokens/shared_csrs.py": {"remove_orphans": "data objects with CSRs, never a key"},
    "module_utils/_tasks/key_certificate.py": {
        "_write_files": NO_KEY,
        "_remove_issued_files": "a CA's reply at a name that the collection derives, after it was evaluated",
    },
    "module_utils/_tasks/applied_keys.py": {"_remove_supplied": "a validated file without a key, once it is installed"},
    "module_utils/_lifecycle/certification/certificate_restore.py": {
        "restore": "only certificates; a shared file keeps its key"
    },
    "module_utils/_lifecycle/certification/uninstalled_certificates.py": {"remove": STATE, "store": STATE},
    "module_utils/_lifecycle/certification/in_place.py": {
        "replace_all": PRIMITIVE,
        "_overwrite": "a file that holds nothing but certificates, as compared on its open descriptor",
        "_rewrite": STATE,
        "_repair_from": STATE,
    },
    "module_utils/_lifecycle/certification/certificate_copies.py": {"write": NO_KEY},
    "module_utils/_lifecycle/rotation/supplied_roots.py": {"add": STATE},
    "module_utils/_lifecycle/rotation/trust_files.py": {"_Update._write": NO_KEY, "_Update._keep_copy": STATE},
    "module_utils/_lifecycle/rotation/served_notes.py": {"_write_file": STATE},
    "module_utils/_lifecycle/rotation/new_keys.py": {"publish": "refuses a destination that exists"},
    "module_utils/_lifecycle/certification/refused_certificates.py": {"remove_note": STATE, "store": STATE},
    "module_utils/_tasks/requester_certificate.py": {"run": "replaces only a self-signed certificate"},
    "module_utils/_lifecycle/certification/webroot_challenges.py": {
        "publish": "ACME challenges",
        "withdraw": "ACME challenges",
    },
    "module_utils/_data_recovery/data_report.py": {"Report._record_states": STATE, "Report.remove_record": STATE},
    "module_utils/_data_recovery/single_outputs.py": {"write_outputs": DECRYPTED},
    "module_utils/_stores/tokens/export.py": {
        "DestinationTokens.write": "fragments, and the new copy of a key whose source still exists"
    },
    "module_utils/_tasks/key_export.py": {"_write": NO_KEY},
    "module_utils/_stores/tokens/generation.py": {
        "TokenStorage._check_labels": NEW_OBJECT,
        "TokenStorage._finish_replacement": STATE,
        "TokenStorage._clean_up_killed_runs": FRAGMENT,
        "TokenStorage._install_draft": STATE,
        "TokenStorage.find_existing_keys": FRAGMENT,
    },
    "module_utils/_stores/tokens/memory_keys.py": {"import_key": NEW_OBJECT},
    "module_utils/_stores/tokens/installation.py": {
        "TokenTargets._remove_fragments": FRAGMENT,
        "_test_unwrapping": NEW_OBJECT,
    },
    "module_utils/_lifecycle/recovery/recovered_certificates.py": {
        "write": "refuses a file that holds anything but certificates of the key"
    },
    "module_utils/_tasks/host_retirement.py": {
        "run": "the state directory; its requester's key only signs, and its ephemeral keys serve open requests"
    },
    "module_utils/_lifecycle/rotation/key_switch.py": {"_remove_signing_key": CERTIFICATE},
    "module_utils/_stores/files/rotation.py": {
        "FileRotation.activate_successor": "the old key has its second name before the successor takes the first",
        "FileRotation.complete_activation": "removes a second hard link to the key in use",
        "_bundle_successor": "writes the same key together with its certificate",
    },
    "module_utils/_lifecycle/rotation/rotation_certificates.py": {"convert_successor": CERTIFICATE},
    "module_utils/_lifecycle/rotation/rotation_files.py": {
        "remove_pending_switch": STATE,
        "create_hard_link": "replaces an identical copy with a hard link",
        "move": PRIMITIVE,
        "_write_switch": STATE,
        "remove_agreed_switch": STATE,
    },
    "module_utils/_lifecycle/rotation/switch_files.py": {"activate_public_files": CERTIFICATE},
    "module_utils/_lifecycle/key_access/age_files.py": {
        "IdentityFile.add": "keeps every line of the file that it has read"
    },
    "module_utils/_stores/age/rotation.py": {"AgeRotation.complete_activation": "the identity file has the same key"},
    "module_utils/_lifecycle/rotation/replaced_keys.py": {"_write": STATE},
    "module_utils/_stores/files/key_formats.py": {"_rewrite": "writes the same key in another format"},
    "module_utils/_stores/files/ssh_keys.py": {
        "update_public_file": "replaces only the public key in a file that has nothing but one (test_ssh_keys.py)"
    },
    "module_utils/_stores/files/passphrases.py": {"_write": "writes the same key with another passphrase"},
    "module_utils/_lifecycle/rotation/key_restore.py": {"_remove_second_names": CERTIFICATE, "_swap_keys": CERTIFICATE},
    "module_utils/_stores/files/restoring.py": {
        "FileRestore.prepare_restore": CERTIFICATE,
        "FileRestore.restore_predecessor": "the new key has its second name before the old key takes the first",
    },
    "module_utils/_stores/tokens/rotation.py": {
        "_remove_orphaned_public_key": FRAGMENT,
        "TokenRotation._relabel_successor": FRAGMENT,
    },
    "module_utils/_stores/tokens/switch_notes.py": {"remove": "data objects with notes, never a key"},
    "module_utils/_stores/tokens/certificates.py": {"_destroy": "certificate objects"},
    "module_utils/_tasks/hsm_token.py": {
        "_initialize": (
            "erases a token with objects only if destroy_objects has its serial number; with protected_keys, as in the "
            "role, only if no key on it is declared or in use. NOT checked for archives"
        )
    },
    "module_utils/_stores/tokens/destruction.py": {"_remove_fragment": FRAGMENT},
    "module_utils/_lifecycle/key_access/leftover_notes.py": {
        "LeftoverNotes.remove": STATE,
        "LeftoverNotes.remove_all_but": STATE,
    },
    "module_utils/_base/fs/safe_directories.py": {"_remove_unlocked": TEMPORARY},
    "module_utils/_base/fs/file_locks.py": {"_NamedLock.release": TEMPORARY, "_NamedLock.try_acquire": TEMPORARY},
    "module_utils/_base/receipt_files.py": {"write_receipts": STATE},
    "module_utils/_custody/release/pending_requests.py": {
        "remove": "the ephemeral key of a recovery request, which can be repeated",
        "save": "the ephemeral key of a recovery request, which can be repeated",
    },
    "module_utils/_pki/tokens/claims.py": {"_can_copy_objects": NEW_OBJECT},
    "module_utils/_lifecycle/key_access/untested_keys.py": {"UntestedKeys.remove": STATE},
    "module_utils/_pki/tokens/importing.py": {"remove": NEW_OBJECT, "write": NEW_OBJECT},
    "module_utils/_pki/tokens/key_pairs.py": {
        "CardDraft._destroy": NEW_OBJECT,
        "Draft._destroy": NEW_OBJECT,
        "destroy": PRIMITIVE,
        "destroy_object": PRIMITIVE,
    },
    "module_utils/_pki/tokens/leftovers.py": {"remove_empty_keys": FRAGMENT},
    "module_utils/_pki/tokens/probe.py": {"_TestKeys.destroy": NEW_OBJECT, "probe": NEW_OBJECT},
    "module_utils/_pki/tokens/probe_cache.py": {"read_findings": STATE},
    "module_utils/_pki/tokens/renaming.py": {"_copy_with_label": NEW_OBJECT},
    "module_utils/_pki/tokens/unwrapping.py": {
        "_check_ephemeral_key": NEW_OBJECT,
        "generate_ephemeral_key": NEW_OBJECT,
        "remove_ephemeral_keys": "the ephemeral key of a recovery request, which can be repeated",
        "restore": NEW_OBJECT,
    },
    "plugin_utils/_ansible/job_statistics.py": {"Statistics.write": OWN_NAME},
    "action/_check_job.py": {"ActionModule._run_entry_file": TEMPORARY},
    "plugin_utils/_ansible/spool.py": {"take": TEMPORARY},
    "plugin_utils/_certificates/acme/delay_files.py": {"write": STATE, "remove": STATE, "_remove_old_files": STATE},
    "plugin_utils/_certificates/published_crls/publishing.py": {"_fetch_once": STATE},
    "plugin_utils/_custody/archive/import_report.py": {"Report.finish": OWN_FORMAT},
    "plugin_utils/_state/migration/vault_copy.py": {
        "Copier._complete": "objects in the new vault that are destroyed in the old one",
        "Copier._copy": "objects in the new vault that are destroyed in the old one",
    },
    "plugin_utils/_tasks/deposit_verification.py": {"_write_receipt": OWN_FORMAT},
    "plugin_utils/_tasks/escrow_deposit.py": {
        "_keep_previous": "a name that is not in use",
        "_remove": OWN_NAME,
        "run": OWN_FORMAT,
    },
    "plugin_utils/_tasks/key_compromise.py": {"_finish_report": OWN_FORMAT},
    "plugin_utils/_ansible/host_bytecode.py": {"_supply": STATE},
    "plugin_utils/_ansible/run_files.py": {"write_bytes": STATE},
    "plugin_utils/_workflows/letters/armour.py": {"write_several": OWN_NAME},
    "plugin_utils/_workflows/letters/joint_letters.py": {"JointFiles.keep_only": "letters"},
    "plugin_utils/_tasks/recovery_agents.py": {
        "_Round._destroy_revisions": "shares of a revision that a new quorum has replaced",
        "_Round.store_replies": "letters and replies",
    },
    "plugin_utils/_workflows/letters/outbox.py": {
        "Outbox._remove_files": "letters",
        "Outbox._remove_markers": OWN_NAME,
    },
    "plugin_utils/_workflows/letters/request_letters.py": {"RequestLetters._store_inbox": "replies that the vault has"},
    "plugin_utils/_workflows/letters/revision_retiring.py": {
        "destroy": "shares of a revision that a new quorum has replaced"
    },
    "plugin_utils/_state/log/event_index.py": {"store": STATE},
    "plugin_utils/_state/vault/servers/content_cache.py": {"ContentCache._giving_up_on_errors": STATE},
    "plugin_utils/_state/log/good_standing.py": {"Memory.update": STATE, "Memory.erase": STATE, "erase_all": STATE},
    "plugin_utils/_state/log/known_heads.py": {"_remove": STATE},
    "plugin_utils/_oversight/report/audit_files.py": {"write_files": OWN_NAME},
    "plugin_utils/_tasks/key_adoption.py": {"run": OWN_NAME},
    "plugin_utils/_tasks/key_destruction.py": {"_destroy": VAULT, "_destroy_old_shares": VAULT, "run": OWN_FORMAT},
    "plugin_utils/_tasks/archive_status.py": {"_write": OWN_FORMAT},
    "plugin_utils/_state/vault/named.py": {"NamedVault._destroy": PRIMITIVE},
}

#: By kind of evidence, the functions that check the fact. No others may build its value.
CHECKERS = {
    "ReportedTheft": {("plugin_utils/_lifecycle/removal/derived_removals.py", "find_bans")},
    "Ban": {("plugin_utils/_lifecycle/removal/derived_removals.py", "find_bans")},
    "OperatorRequest": {
        ("module_utils/_lifecycle/generation/permits.py", "add_permit"),
        ("module_utils/_stores/tokens/generation.py", "TokenStorage._finish_replacement"),
        ("module_utils/_stores/tokens/rotation.py", "TokenRotation._require_permit"),
        ("plugin_utils/_lifecycle/removal/retirement_evidence.py", "collect"),
    },
    "AcceptedLoss": {("plugin_utils/_lifecycle/rotation/rotation_evidence.py", "collect")},
    "RecoverableArchive": {("plugin_utils/_lifecycle/removal/removal_check.py", "_evaluate_quorum")},
    "VerifiedExport": {
        ("plugin_utils/_lifecycle/removal/delivery_evidence.py", "_find_copies"),
        ("plugin_utils/_lifecycle/removal/people_evidence.py", "collect_delivered"),
    },
    "UndeliveredKey": {("plugin_utils/_lifecycle/removal/people_evidence.py", "collect_leftovers")},
    "VerifiedDuplicate": {("module_utils/_stores/tokens/destruction.py", "destroy_duplicate")},
    "ProvenSuccessor": {
        ("module_utils/_lifecycle/rotation/key_switch.py", "finish"),
        ("module_utils/_stores/tokens/rotation.py", "TokenRotation.check_successor"),
        ("module_utils/_stores/tokens/rotation.py", "TokenRotation._move_pair"),
        ("plugin_utils/_lifecycle/rotation/predecessor_plans.py", "find_successors"),
    },
    "RetiredHolder": {("plugin_utils/_lifecycle/removal/retirement_evidence.py", "collect")},
    "UnusedSuccessor": {("plugin_utils/_lifecycle/rotation/rotation_evidence.py", "find_unused")},
    "RehearsalKey": {("module_utils/_stores/rehearsal/workspace.py", "Workspace._destroy_objects")},
    "EarlierNote": {("module_utils/_stores/tokens/destruction.py", "_remove_private_key")},
}

#: By file and name, why a task that removes files cannot destroy the last copy of a decryption key.
SAFE_TASKS = {
    ("playbooks/drill.yml", "Delete the key file"): "a test key that encrypts nothing, and has just been archived",
    ("roles/schedule/tasks/remove.yml", "Remove obsolete units and crontabs"): OWN_NAME,
    ("roles/schedule/tasks/remove.yml", "Remove configurations and metrics of jobs that are absent"): OWN_NAME,
}


def _read_imports(tree: ast.AST) -> dict[str, str]:
    imports = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            imports.update({alias.asname or alias.name: alias.name for alias in node.names})
        elif isinstance(node, ast.ImportFrom):
            imports.update({alias.asname or alias.name: f"{node.module or ''}.{alias.name}" for alias in node.names})
    return imports


def _walk(node: ast.AST, scope: str = "") -> Iterator[tuple[str, ast.AST]]:
    """Yield each node with the qualified name of the function or class that contains it."""
    for child in ast.iter_child_nodes(node):
        yield scope, child
        if isinstance(child, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            yield from _walk(child, f"{scope}.{child.name}".lstrip("."))
        else:
            yield from _walk(child, scope)


def _resolve(node: ast.AST, imports: dict[str, str]) -> str:
    if isinstance(node, ast.Attribute):
        return f"{_resolve(node.value, imports)}.{node.attr}"
    if isinstance(node, ast.Name):
        return imports.get(node.id, node.id)
    return "?"


def _list_references(source: str) -> list[tuple[str, str, bool]]:
    """Return the scope and the full name of everything that is called or passed on, and whether it is called."""
    tree = ast.parse(source)
    imports = _read_imports(tree)
    called = {node.func for node in ast.walk(tree) if isinstance(node, ast.Call)}
    references = []
    for scope, node in _walk(tree):
        if isinstance(node, (ast.Attribute, ast.Name)):
            references.append((scope, _resolve(node, imports), node in called))
    return references


@functools.cache
def _read_sources() -> dict[str, str]:
    paths = [*(ROOT / "plugins").rglob("*.py"), *(ROOT / "agent/keyops_agent").rglob("*.py")]
    return {str(path.relative_to(ROOT)).removeprefix("plugins/"): path.read_text() for path in paths}


@functools.cache
def _read_references() -> list[tuple[str, str, str, bool]]:
    return [(file, *reference) for file, source in _read_sources().items() for reference in _list_references(source)]


def _find_destructive() -> set[tuple[str, str]]:
    return {(file, scope) for file, scope, name, _is_called in _read_references() if DESTRUCTIVE.fullmatch(name)}


def _find_callers(function: str) -> set[tuple[str, str]]:
    callers = set()
    for file, scope, name, is_called in _read_references():
        if is_called and f".{name}".endswith(f".{function}"):
            callers.add((file, scope))
    return callers


def _list_safe() -> set[tuple[str, str]]:
    return {(file, function) for file, functions in SAFE.items() for function in functions}


def test_code_that_destroys_is_in_key_removal_or_has_a_reason():
    outside = {(file, scope) for file, scope in _find_destructive() if file != KEY_REMOVAL}
    assert sorted(outside - _list_safe()) == []


def test_no_reason_is_stale():
    assert sorted(_list_safe() - _find_destructive()) == []


@pytest.mark.parametrize(
    "source",
    [
        "from a import safe_files\nsafe_files.remove(path)",
        "from a import safe_files as files\nfiles.replace_all(new)",
        "from a.safe_files import replace as write\nwrite(new)",
        "from a import safe_files\nwrite = safe_files.replace",
        "import os as system\nsystem.remove(path)",
        "from os import unlink\nunlink(path)",
        "from shutil import move\nmove(old, new)",
        "Path(path).unlink()",
        "path.rename(other)",
        "from a.key_pairs import destroy\ndestroy(pair)",
        "found[0].handle.destroy()",
    ],
)
def test_the_search_finds_other_spellings(source):
    assert any(DESTRUCTIVE.fullmatch(name) for _scope, name, _is_called in _list_references(source))


def test_only_grant_creates_a_permit():
    assert _find_callers("Permit") == {(KEY_REMOVAL, "grant")}


def test_only_listed_code_obtains_a_permit_without_the_check_of_archives():
    assert _find_callers("grant") == {
        (KEY_REMOVAL, "authorize"),
        ("module_utils/_stores/rehearsal/workspace.py", "Workspace._destroy_objects"),
        ("module_utils/_stores/tokens/destruction.py", "_remove_private_key"),
        ("module_utils/_stores/tokens/destruction.py", "destroy_duplicate"),
        ("module_utils/_stores/tokens/generation.py", "TokenStorage._finish_replacement"),
    }


def test_each_function_of_key_removal_that_destroys_checks_its_permit():
    destructive = {(file, scope) for file, scope in _find_destructive() if file == KEY_REMOVAL}
    assert destructive <= _find_callers("_require_same_key")


def test_only_the_code_that_checks_a_fact_builds_its_evidence():
    kinds = [kind.__name__ for kind in RemovalEvidence.__subclasses__()]
    assert {kind: _find_callers(kind) for kind in kinds} == CHECKERS


def test_evidence_is_decoded_only_from_the_controllers_relay():
    assert _find_callers("removal_evidence.decode") == {
        ("module_utils/_lifecycle/generation/permits.py", "add_permit"),
        ("module_utils/_lifecycle/rotation/store.py", "Rotation._read_bans"),
    }


def test_only_encode_writes_the_message_that_carries_evidence():
    assert _find_callers("EvidenceMessage") == {("module_utils/_lifecycle/key_access/removal_evidence.py", "encode")}


def test_only_generation_sends_the_confirmation():
    senders = set()
    for file, source in _read_sources().items():
        if re.search(r"(call|send)\(\s*(\"confirmed\"|(\w+\.)*CONFIRMED\b)", source):
            senders.add(file)
    assert senders == {"plugin_utils/_lifecycle/operations/generation.py"}


def _walk_mappings(value: object) -> Iterator[dict]:
    if isinstance(value, dict):
        yield value
        yield from _walk_mappings(list(value.values()))
    elif isinstance(value, list):
        for item in value:
            yield from _walk_mappings(item)


def _removes_files(task: dict) -> bool:
    for action, arguments in task.items():
        module = str(action).removeprefix("ansible.builtin.")
        text = str(arguments)
        if module == "file" and re.search(r"state\W+(absent|\{\{)|'state': ['\"]\{\{", text):
            return True
        if module in ("command", "shell", "raw", "script") and re.search(r"\b(rm|mv|shred|unlink)\b|-delete", text):
            return True
    return False


def test_each_task_that_removes_files_has_a_reason():
    found = set()
    for path in (*(ROOT / "roles").rglob("*.yml"), *(ROOT / "playbooks").rglob("*.yml")):
        for task in _walk_mappings(yaml.load(path.read_text(), yaml.CBaseLoader)):
            if _removes_files(task):
                found.add((str(path.relative_to(ROOT)), task.get("name")))
    assert found == SAFE_TASKS.keys()
