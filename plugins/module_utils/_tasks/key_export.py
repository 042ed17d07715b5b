# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Export keys for their owners: to password-protected files, optionally encrypted to the owner, or to tokens.

Only this module deliberately copies a private key out of its file (people.md), and a file always has a password:

1. An export is read, validated (export_sources.py) and compared (export_plan.py) before any of it is written. Its error
   holds back no other export.
2. Without ``force``, no existing content that would be lost is replaced.
3. The export history is written first, then the message with a generated password, and then the file, so the next run
   can continue after any interruption. Results, relays and the history contain a generated password only encrypted to
   its owner.

The step ``facts`` writes nothing, and returns key IDs and usages for the controller to check against the vault. The
step ``close`` records in the history that the vault has the exports' events and password messages.

The option ``format`` chooses between a token and two file formats, each with its own rules and results.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from .._base import export_history, messages, receipt_files
from .._base.errors import FormatError, KeyExists, OptionError, WrongKeyRecovered
from .._base.export_history import ExportVersion
from .._base.formats import canonical, times
from .._base.fs import safe_files
from .._base.fs.safe_files import ExistingFile, NewFile
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.model import PrivateKey
from .._base.remedies import offer
from .._lifecycle.export import export_options, export_plan, export_recipients, export_sources
from .._lifecycle.export.export_failures import ExportFailures
from .._lifecycle.export.export_options import ExportSpec
from .._lifecycle.export.export_plan import Plan
from .._lifecycle.export.export_sources import Export, ExportFacts, SourceKey
from .._lifecycle.key_access.key_files import choose_next_protection, load_validated
from .._lifecycle.pkcs12 import envelope, passwords, pkcs12_mac, pkcs12_write
from .._pki.keys import pem, reference
from .._protocol import key_export as protocol
from .._protocol.common import Diff

_MEDIA_TYPES = {"pkcs12": "application/x-pkcs12", "pkcs8": "application/pkcs8-encrypted"}
_CHANGING_ACTIONS = ("created", "replaced", "adjusted")


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Export private keys to files or tokens.

    The controller also calls this beforehand to list the keys' IDs and usages, and afterwards to mark the exports as
    logged.
    """
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    if task.step == protocol.CLOSE.name:
        return _mark_recorded(state_dir, task.read_relay(protocol.CLOSE)["told"])

    request = protocol.ExportRequest(signing=[])
    if task.relay:
        request = task.read_relay(protocol.EXPORT)  # FACTS has the same relay
    failures = ExportFailures(task.params["exports"], request.get("skipped", ()))
    specs = export_options.read_specs(task.params["exports"], failures)
    exports, advice = export_sources.read_exports(specs, request, state_dir, task.presumes_keys, failures)
    if task.step == protocol.FACTS.name:
        return FlowResult(False, _list_facts(exports), relay=failures.report())

    files = [export for export in exports if export.spec.format != "token"]
    cards = [export for export in exports if export.spec.format == "token"]
    finished = _export_all(files, None, state_dir, task.check_mode, failures)
    finished += _export_to_tokens(cards, state_dir, task.check_mode, failures)
    finished.sort(key=lambda pair: pair[0].spec.position)
    plans = [plan for plan, _row in finished]
    rows = [row for _plan, row in finished]
    unrecorded = [] if task.check_mode else _find_unrecorded([plan.spec for plan in plans], state_dir)
    changed = any(row["changed"] for row in rows)
    reply: protocol.ExportReply = {"untold": unrecorded, **failures.report()}
    messages.report(*advice, *(message for plan in plans for message in plan.advice))
    return FlowResult(changed, rows, diff=_build_diffs(plans), relay=reply)


def _list_facts(exports: Sequence[Export]) -> list[protocol.FactsRow]:
    """Return a row for each key to export that exists on this host."""
    rows = []
    for export in exports:
        rows += [_build_facts_row(export.spec, source) for source in export.sources if source.facts]
    return rows


def _build_facts_row(spec: ExportSpec, source: SourceKey) -> protocol.FactsRow:
    """Return the destination, format, key ID, usage and certificates of one key to export."""
    certificates = filter(None, (source.certificate, *source.other_certificates, *source.chain))
    return {
        "position": spec.position,
        "dest": spec.dest,
        "format": spec.format,
        "key": source.item["key"],
        "key_id": str(source.key_id),
        "usage": source.usage,
        "local_certificates": list(map(canonical.encode_base64, certificates)),
    }


def _export_to_tokens(
    exports: Sequence[Export], state_dir: str, check_mode: bool, failures: ExportFailures
) -> list[tuple[Plan, protocol.Row]]:
    """Open one destination token after the other, and return the exports that have succeeded."""
    if not exports:
        return []
    # Imported lazily, so that a host that only writes files loads no PKCS#11 code.
    from .._stores.tokens import export as export_tokens

    finished = []
    for specs in export_tokens.group_by_token([export.spec for export in exports]):
        positions = [spec.position for spec in specs]
        of_token = [export for export in exports if export.spec.position in positions]
        with (
            failures.catch(*positions),
            export_tokens.open_destinations(specs, None if check_mode else state_dir) as tokens,
        ):
            finished += _export_all(of_token, tokens, state_dir, check_mode, failures)
    return [(plan, row) for plan, row in finished if plan.spec.position not in failures]


def _export_all(
    exports: Sequence[Export], tokens: Any, state_dir: str, check_mode: bool, failures: ExportFailures
) -> list[tuple[Plan, protocol.Row]]:
    """Plan and write exports, and return those that have succeeded. ``tokens`` is None for files."""
    finished = []
    for export in exports:
        with failures.catch(export.spec.position):
            plan = export_plan.build_plan(export.spec, export.sources, export.history, tokens)
            finished.append((plan, None if check_mode else _apply_plan(plan, state_dir, tokens)))

    # The certificates come after all keys, for which a card might otherwise have no room left.
    rows = []
    for plan, version in finished:
        with failures.catch(plan.spec.position):
            completed = _complete_token(plan, tokens, check_mode) if tokens else plan
            rows.append((completed, _build_row(completed, version)))
    return rows


def _complete_token(plan: Plan, tokens: Any, check_mode: bool) -> Plan:
    """Give a token the further certificates of its key, and return the plan with what that has changed."""
    if plan.action == "delivered":
        return plan
    completion = tokens.complete(plan.spec, plan.sources[0], check_mode)
    facts = plan.facts.copy()
    facts["chain"] = export_sources.list_digests(completion.held)
    action = "adjusted" if completion.changed and plan.action == "kept" else plan.action
    messages.report(*completion.list_messages(plan.spec.dest))
    return replace(plan, action=action, facts=facts)


def _mark_recorded(state_dir: str, destinations: Sequence[str]) -> FlowResult[None, None]:
    """Note in the host's history of key exports that the controller has logged the exports to these destinations.

    The exported files' encrypted passwords, which the history kept for the controller until then, are deleted.
    """
    for dest in destinations:
        history = export_history.read(state_dir, dest)
        updated = tuple(replace(export, pending="", told=True) for export in history)
        export_history.write(state_dir, dest, updated)
    return FlowResult(False, [])


def _find_unrecorded(specs: Sequence[ExportSpec], state_dir: str) -> list[protocol.UnrecordedExport]:
    """Return the exports to these destinations that are not in the vault's event log yet."""
    unrecorded = []
    for spec in specs:
        for export in export_history.read(state_dir, spec.dest):
            if not export.told:
                key_ids = sorted(key["key_id"] for key in export.keys)
                entry = protocol.UnrecordedExport(
                    dest=spec.dest, format=spec.format, key_ids=key_ids, digest=export.digest, message=export.pending
                )
                unrecorded.append(entry)
    return unrecorded


# --- Writing -----------------------------------------------------------------------------------------------------


def _apply_plan(plan: Plan, state_dir: str, tokens: Any) -> ExportVersion | None:
    """Export private keys to one file or PKCS#11 token, if ``plan`` requires it; ``tokens`` has the open tokens.

    Return the host's record of the latest export to that destination, or None if there has been none.
    """
    spec = plan.spec
    if plan.action == "adjusted" and plan.existing:
        safe_files.set_attributes(plan.existing, spec.mode, spec.item["owner"], spec.item["group"])
    if not plan.writes:
        return plan.history[-1] if plan.history else None

    keys = [_load_key(source) for source in plan.sources]
    if spec.format == "token":
        version = _build_history_entry(plan, "")
        export_history.write(state_dir, spec.dest, (*plan.history, version))
        tokens.write(spec, plan.sources[0], keys[0])
        return version

    delivery = spec.password_delivery
    password = passwords.generate() if delivery else spec.password
    protected = _encrypt_with_password(plan, keys, password)
    content = _encrypt_to_owner(spec, protected)
    version = _build_history_entry(plan, canonical.hash_bytes(content))

    message = b""
    if delivery:
        message = passwords.encrypt_to_recipient(password, spec.dest, version.digest, delivery.recipient, "password_to")
        version = replace(version, password_digest=canonical.hash_bytes(message))
        if not delivery.dest:
            version = replace(version, pending=canonical.encode_base64(message))

    export_history.write(state_dir, spec.dest, (*plan.history, version))
    if delivery and delivery.dest:
        _write(spec, delivery.dest, message, plan.existing_password_file)
    _write(spec, spec.dest, content, plan.existing)
    return version


def _load_key(source: SourceKey) -> PrivateKey:
    """Load and fully validate a private key, and check that it is still the key that was approved for export."""
    path = reference.parse_path(source.item["key"]).path
    key, _library_key = load_validated(path, source.item["passphrase"])
    if key.facts.key_id != source.key_id:
        raise WrongKeyRecovered(f"{path}: another process replaced the key meanwhile", offer("run again", "repeat"))
    return key


def _build_history_entry(plan: Plan, digest: str) -> ExportVersion:
    """Return the record that the host keeps of a new key export: its keys, settings and time.

    ``digest`` is the SHA-256 digest of the exported file, or empty for an export to a PKCS#11 token.
    """
    keys = [{"key": source.item["key"], "key_id": str(source.key_id)} for source in plan.sources]
    return ExportVersion(digest, dict(plan.facts), keys, created=times.format_time(times.now()))


def _encrypt_with_password(plan: Plan, keys: Sequence[PrivateKey], password: str) -> bytes:
    """Return the content of a password-protected PKCS#8 or PKCS#12 file with these keys."""
    spec = plan.spec
    if spec.format == "pkcs8":
        encrypted_key = pkcs12_write.encrypt(keys[0].pkcs8, password, spec.profile)
        return pem.write("ENCRYPTED PRIVATE KEY", encrypted_key)

    entries = []
    for key, source in zip(keys, plan.sources):
        provider = spec.item["windows_provider"]
        entries.append(
            pkcs12_write.Entry(key, source.certificate, source.friendly_name, provider, source.other_certificates)
        )
    chain = export_sources.list_ca_certificates(plan.sources)
    mac = pkcs12_mac.Mac(spec.mac, spec.profile.mac_hash, spec.profile.iterations)
    return pkcs12_write.write(entries, chain, password, spec.profile, mac)


def _encrypt_to_owner(spec: ExportSpec, content: bytes) -> bytes:
    """Encrypt an exported file to the key owner's certificate as CMS or S/MIME, if the option ``encrypt_to`` is set."""
    if spec.envelope_certificate is None:
        return content
    try:
        if spec.encrypt_to["form"] == "cms":
            return envelope.encrypt_as_cms(content, spec.envelope_certificate)
        return envelope.encrypt_as_mail(content, spec.envelope_certificate, spec.mail, _MEDIA_TYPES[spec.format])
    except FormatError as error:
        raise OptionError(f"encrypt_to.certificate: {error}") from error


def _write(spec: ExportSpec, path: str, content: bytes, existing: ExistingFile | None) -> None:
    """Write an export's file with its mode, owner and group, replacing ``existing`` if that is given.

    Fail if another process has written to the path.
    """
    protection = choose_next_protection(existing, spec.mode, spec.item["owner"], spec.item["group"])
    file = NewFile(path, content, **protection, needs_attributes=True)
    if existing is not None:
        safe_files.replace_all([file], [existing])
        return

    was_created = safe_files.write_new([file])[0]
    if not was_created:
        raise KeyExists(f"{path}: another process created a file there meanwhile", offer("run again", "repeat"))


# --- Reporting ---------------------------------------------------------------------------------------------------


def _build_row(plan: Plan, version: ExportVersion | None) -> protocol.Row:
    """Return the item of the module's ``results`` for one export."""
    spec = plan.spec
    keys = []
    for source in plan.sources:
        algorithm = source.facts.algorithm if source.facts else None
        keys.append(
            protocol.ExportedKey(key=source.item["key"], key_id=source.key_id, usage=source.usage, algorithm=algorithm)
        )

    key_certificates = {key["certificate"] for key in plan.facts["keys"]}
    key_certificates.discard(None)
    return {
        "dest": spec.dest,
        "format": spec.format,
        "profile": plan.facts["profile"],
        "mac": plan.facts["mac"],
        "action": plan.action,
        "changed": plan.action in _CHANGING_ACTIONS,
        "keys": keys,
        "certificates": len(key_certificates) + len(plan.facts["chain"]),
        "digest": _get_file_digest(plan, version),
        "password_file": spec.password_delivery.dest if spec.password_delivery else None,
        "_recipients": export_recipients.find_key_ids(plan),
    }


def _get_file_digest(plan: Plan, version: ExportVersion | None) -> str | None:
    """Return the SHA-256 digest of the exported file; None for a token, or a file that check mode did not write."""
    if not plan.writes and plan.existing is not None:
        return hashlib.sha256(plan.existing.content).hexdigest()
    if version and version.digest:
        return version.digest
    return None


def _build_diffs(plans: Sequence[Plan]) -> list[Diff]:
    """Return an Ansible diff for each export that changes, with its metadata but no secrets."""
    diffs: list[Diff] = []
    for plan in plans:
        if plan.action not in _CHANGING_ACTIONS:
            continue
        old_mode = plan.existing.mode if plan.existing else None
        diffs.append(
            {
                "before_header": plan.spec.dest,
                "after_header": plan.spec.dest,
                "before": _build_diff_side(plan, plan.before, old_mode),
                "after": _build_diff_side(plan, plan.facts, _predict_mode(plan)),
            }
        )
    return diffs


def _predict_mode(plan: Plan) -> int:
    """Return the permission bits that the exported file will have."""
    spec = plan.spec
    protection = choose_next_protection(plan.existing, spec.mode, spec.item["owner"], spec.item["group"])
    return protection["mode"]


def _build_diff_side(plan: Plan, facts: ExportFacts | None, mode: int | None) -> Mapping[str, object]:
    """Return the ``before`` or ``after`` of an export's Ansible diff: its metadata (``facts``) and its file mode."""
    if facts is None:
        if plan.existing:
            return {"unknown content": canonical.hash_bytes(plan.existing.content)}
        return {}
    if plan.spec.format == "token" or mode is None:
        return facts
    return {**facts, "mode": f"{mode:04o}"}
