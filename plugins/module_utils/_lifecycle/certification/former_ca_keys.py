# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have a CA's former keys revoke their own certificates and renew their CRLs, like the current key.

1. Before anything is written, the vault's bans are requested if a former key has work. A banned key signs nothing.
2. A stolen key's recorded certificates are revoked under all keys of the CA, whichever CA has issued the given one.
3. A former key that cannot renew its CRL never stops the current one. It is a problem once that CRL is overdue.
4. After a revocation, each key that can sign lists it (_pki/ca/shared_revocations.py), even if its own key cannot.

A key signs its CRL until it is removed or its own certificate expires: it may have issued more than it has recorded.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from ..._base import masking, messages, remedies
from ..._base.errors import FormatError, KeyNotFound, KeyopsError, WrongPin, record_missing_library
from ..._base.formats import times, x509_loading
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.host_task import FlowResult, HostTask
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy
from ..._pki.ca import crl_dates, former_keys, former_names, shared_revocations
from ..._pki.ca.authority import CertificateAuthority
from ..._pki.ca.ca_records import CRL_PEM, KEY_COMPROMISE, Records, Revocation
from ..._pki.ca.crl_update import has_new_notes
from ..._pki.ca.former_keys import FormerKey
from ..._pki.keys import identity, pem
from ..._protocol import revoked_certificates as protocol
from ..._protocol.issuer_types import RevocationRow
from ..._protocol.revocation_notes import BANS_NEEDED
from ..key_access import personal_keys

try:
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_Task = HostTask[protocol.Options]
_Outcome = FlowResult[str, RevocationRow]
#: Does a task's work with the key in its option ``key``, given that key's certificate and those of the CA's other keys.
_Run = Callable[[_Task, CertificateAuthority, Sequence[CertificateAuthority]], _Outcome]


def run_with_each_key(task: _Task, ca: CertificateAuthority, certificates: Sequence[bytes], run: _Run) -> _Outcome:
    """Call ``run`` for the CA's current key and its former ones, and merge the outcomes. ``certificates`` has DER."""
    formers = former_keys.find(task.params, ca)
    if not formers:
        return _run_with_only_key(task, ca, certificates, run)

    usable = [former for former in formers if not former.has_expired]
    cas = [ca, *(former.ca for former in usable)]
    offered = [*certificates, *_list_related(task.params, cas, certificates)]  # 2
    busy = [former for former in usable if _has_work(task, former, cas, offered)]
    revokes = any(_has_signed(signer, der) for signer in cas for der in offered)
    notes = task.read_relay(protocol.REVOKE)
    if (busy or revokes) and notes is not None and "banned" not in notes:  # 1
        key_ids = " ".join(former.ca.key_id for former in formers)
        return FlowResult(False, [], relay=f"{BANS_NEEDED} {key_ids}")
    banned = notes.get("banned", []) if notes else []

    merger = _Merger(_offer(task, offered), offered, run, [ca, *(former.ca for former in formers)])
    for former in formers:
        if former.ca.key_id in banned:
            merger.add_banned(former)
        else:
            merger.add(former, former in busy)

    if revokes:  # 4
        merger.share(task.params["key"], ca)
        for former in usable:
            if former.ca.key_id not in banned and not former.is_file_missing:
                merger.share(former.key, former.ca)
    return merger.finish(len(certificates), [former for former in usable if former.ca.key_id not in banned])


def _run_with_only_key(task: _Task, ca: CertificateAuthority, certificates: Sequence[bytes], run: _Run) -> _Outcome:
    """Call ``run`` for a CA without former keys. For its own certificates, ``run`` finds the related ones itself."""
    foreign = [der for der in certificates if not _has_signed(ca, der)]
    related = [der for der in _list_related(task.params, [ca], foreign) if der not in certificates]  # 2
    if not related:
        return run(task, ca, [])
    offered = [*certificates, *related]
    return _Merger(_offer(task, offered), offered, run, [ca]).finish(len(certificates), [])


def _offer(task: _Task, certificates: Sequence[bytes]) -> _Task:
    params = task.params.copy()
    params["certificates"] = [pem.write("CERTIFICATE", der).decode() for der in certificates]
    return replace(task, params=params)


def _has_signed(ca: CertificateAuthority, der: bytes) -> bool:
    try:
        return ca.has_signed(x509_loading.load_certificate(der))
    except FormatError:  # its row reports that
        return False


def _list_related(
    params: protocol.Options, cas: Sequence[CertificateAuthority], certificates: Sequence[bytes]
) -> list[bytes]:
    """Return the other recorded certificates of the keys that are revoked as compromised."""
    if not certificates or params["reason"] != KEY_COMPROMISE:
        return []
    key_ids = {identity.key_id_of_certificate(der) for der in certificates}
    related = []
    for ca in cas:
        records = Records(params["records"], params["certificate"], ca.key_id)
        try:
            for certificate in former_keys.iterate_unexpired(records, key_ids - {ca.key_id}):
                related.append(certificate.public_bytes(Encoding.DER))
        except KeyopsError as error:
            cause = f"Another certificate of a stolen key may not be revoked: {error.cause}"
            messages.report(Message("stolen-key-not-fully-revoked", cause, error.remedy, place=params["certificate"]))
    return [der for der in related if der not in certificates]


def _has_work(
    task: _Task, former: FormerKey, cas: Sequence[CertificateAuthority], certificates: Sequence[bytes]
) -> bool:
    """Return whether a former key must revoke one of the certificates or, without any, examine its CRL."""
    if certificates:
        return any(_has_signed(former.ca, der) for der in certificates)
    try:
        if former.is_file_missing and not former.is_needed():
            return False
        if former.has_due_crl(task.params):
            return True
        if not former.is_file_missing and shared_revocations.is_behind(task.params, former.ca, cas):
            return True
        return has_new_notes(former.records, task.read_relay(protocol.REVOKE))
    except KeyopsError:  # the attempt reports it
        return True


class _Merger:
    """The outcome for the current key, to which those for the former keys are added."""

    def __init__(
        self, task: _Task, certificates: Sequence[bytes], run: _Run, cas: Sequence[CertificateAuthority]
    ) -> None:
        """Run the task with the CA's current key, which is the first of ``cas``."""
        current = run(task, cas[0], cas[1:])
        self._cas = cas
        self._task = task
        self._certificates = certificates
        self._run = run
        self._changed = current.changed
        self._rows = list(current.results)
        self._error_class = current.relay
        self._other_crls: list[str] = []
        self._of_banned_keys: list[bytes] = []
        self._extra: dict[str, Any] = {"former_crls": [], **current.extra, "former_dates": []}
        self._note_renewal(current)

    def add(self, former: FormerKey, has_work: bool) -> None:
        """Use a former key if it has work, and report whether it can be removed."""
        if self._error_class == WrongPin.__name__:  # further attempts could lock the token
            self._skip(former, "was not tried with a wrong PIN")
            return
        try:
            self._use(former, has_work)
        except KeyopsError as error:  # 3
            if isinstance(error, WrongPin):
                self._error_class = WrongPin.__name__
            self._report_unrenewed(former, f"{_describe(former)} cannot renew its CRL: {error.cause}", error.remedy)

    def _report_unrenewed(self, former: FormerKey, cause: str, remedy: Remedy) -> None:
        dates = crl_dates.describe(former.ca, former.records)
        if crl_dates.is_overdue(dates, self._task.params.get("offline", False)) and former_keys.may_be_needed(former):
            cause = f"{cause.removesuffix('.')}. The last one is valid only until {dates['next_update']}"
            messages.report(Message("overdue-former-crl", cause, remedy, former.certificate, former.ca.key_id))
        else:
            messages.report(Message("former-crl-not-renewed", cause, remedy, former.certificate, former.ca.key_id))

    def add_banned(self, former: FormerKey) -> None:
        """Record the revocations of a banned former key, whose certificates all count as revoked already."""
        self._of_banned_keys += [der for der in self._certificates if _has_signed(former.ca, der)]
        self.record_without_key(former, "is banned")

    def record_without_key(self, former: FormerKey, cause: str) -> None:
        """Record the revocations of a former key that cannot sign, so that the CA's other keys list them."""
        self._skip(former, cause)
        try:
            # New records would suggest that none of its certificates is left.
            if former.has_expired or not former.records.is_in_use():
                return
            own = [der for der in self._certificates if _has_signed(former.ca, der)]
            if own and _record(self._task, former.records, own):
                self._changed = True
        except KeyopsError as error:
            failure = f"A revocation of {_describe(former)} was not recorded: {error.cause}"
            messages.report(Message("unshared-revocation", failure, error.remedy, place=former.certificate))

    def share(self, key: str, ca: CertificateAuthority) -> None:
        """Have a key sign a new CRL if it lacks a revocation of the CA's other keys."""
        if self._error_class == WrongPin.__name__:
            return
        params = self._task.params.copy()
        params.update({"key": key, "certificates": [], "create_crl": False})
        try:
            if not shared_revocations.is_behind(params, ca, self._cas):
                return
            outcome = self._run_with(params, ca)
        except KeyopsError as error:
            if isinstance(error, WrongPin):
                self._error_class = WrongPin.__name__
            if key == self._task.params["key"] or not isinstance(error, KeyNotFound):  # a former key may be removed
                cause = (
                    f"The CRL of the CA's key {masking.quote_location(key)} lacks a revocation of its other keys, so "
                    f"GnuTLS may accept that certificate: {error.cause}"
                )
                messages.report(Message("unshared-revocation", cause, error.remedy, params["certificate"], ca.key_id))
            return
        self._changed = self._changed or outcome.changed
        if outcome.changed:
            self._other_crls.append(str(outcome.extra["crl"]))
        if key == self._task.params["key"] and "next_update" in self._extra:
            self._extra["next_update"] = outcome.extra["next_update"]

    def _run_with(self, params: protocol.Options, ca: CertificateAuthority) -> _Outcome:
        others = [other for other in self._cas if other is not ca]
        return self._run(replace(self._task, params=params), ca, others)

    def _skip(self, former: FormerKey, cause: str) -> None:
        """State in the rows of a former key's certificates why it does not revoke them."""
        for row, der in zip(self._rows, self._certificates):
            if _has_signed(former.ca, der):
                row["problem"] = f"{_describe(former)} {cause}"

    def finish(self, count: int, usable: Sequence[FormerKey]) -> _Outcome:
        """Return the outcome, with the ``count`` rows that the caller has asked for, and these former keys' CRLs."""
        for former in usable:
            dates = crl_dates.describe(former.ca, former.records)
            if dates["next_update"]:
                self._extra["former_crls"].append(f"{former.records.path}/{CRL_PEM}")
                self._extra["former_crls"] += former_names.list_crls(former.ca, former.records)
                self._extra["former_dates"].append(dates)
        for row, der in zip(self._rows[count:], self._certificates[count:]):
            if row["state"] == "revoked":
                self._other_crls.append(row.get("crl") or str(self._extra["crl"]))
            elif der not in self._of_banned_keys:
                cause = f"Another certificate of a stolen key is not revoked: {row['problem']}"
                place = self._task.params["certificate"]
                messages.report(Message("stolen-key-not-fully-revoked", cause, remedies.read(row), place=place))
        rows = self._rows[:count]
        if self._other_crls:
            rows = [{**row, "other_crls": sorted(set(self._other_crls))} for row in rows]
        return FlowResult(self._changed, rows, relay=self._error_class, extra=self._extra)

    def _use(self, former: FormerKey, has_work: bool) -> None:
        params = self._task.params.copy()
        params.update({"key": former.key, "create_crl": False})
        try:
            if has_work:
                self._merge(former, self._run_with(params, former.ca))
            if not self._certificates and not former.is_file_missing and not former.is_needed():
                self._announce_removal(former, params)
        except KeyNotFound:
            if former.is_needed():
                cause = f"{_describe(former)} is missing, so its CRL is not renewed"
                remedy = Remedy(
                    f"Restore it and run {APPLY.name}; or replace its certificates, and remove {former.certificate}"
                )
                self._report_unrenewed(former, cause, remedy)

    def _announce_removal(self, former: FormerKey, params: protocol.Options) -> None:
        """Report that a key can be removed, or raise KeyNotFound if it is no longer on its token."""
        if KeyLocation.parse(former.key).file is None:
            with personal_keys.open_keys(params, ["key"]):
                pass
        cause = f"{_describe(former)} can be removed, because its last recorded certificate has expired"
        remedy = Remedy(f"give it an item of its own with state: absent, and run {APPLY.name}")
        messages.report(Message("removable-former-ca-key", cause, remedy, former.certificate, former.ca.key_id))

    def _note_renewal(self, outcome: _Outcome) -> None:
        if outcome.changed and not self._certificates:
            self._extra.setdefault("renewed_crls", []).append(outcome.extra["crl"])

    def _merge(self, former: FormerKey, outcome: _Outcome) -> None:
        if outcome.relay == KeyNotFound.__name__ and not self._task.params.get("offline"):
            self.record_without_key(former, "is missing")
            return
        self._changed = self._changed or outcome.changed
        self._note_renewal(outcome)
        for index, row in enumerate(outcome.results):
            if row["state"] == "revoked":
                self._rows[index] = {**row, "crl": row.get("crl") or str(outcome.extra["crl"])}
            elif row["state"] == "failed":
                self._rows[index] = {**row, "problem": f"{_describe(former)}: {row['problem']}"}
                self._error_class = outcome.relay
        for name in ("serials", "started_records", "late_revocations"):
            if outcome.extra.get(name):
                self._extra[name] = self._extra.get(name, []) + outcome.extra[name]


def _record(task: _Task, records: Records, certificates: Sequence[bytes]) -> bool:
    """Record the revocation of DER certificates, except in check mode, and return whether that changes anything."""
    now = times.format_time(times.now())
    with contextlib.nullcontext() if task.check_mode else records.locked():
        known = records.read_revocations()
        changed = []
        for der in certificates:
            serial = SerialNumber(x509_loading.load_certificate(der).serial_number)
            revocation = Revocation(serial, identity.key_id_of_certificate(der), task.params["reason"], now)
            previous = known.get(revocation.serial)
            merged = previous.merge(revocation) if previous else revocation
            if serial > 0 and merged != previous:  # a CRL can list no other serial number
                changed.append(merged)
        if not task.check_mode:
            records.add_revocations(changed)
    return bool(changed)


def _describe(former: FormerKey) -> str:
    return f"the CA's former key {masking.quote_location(former.key)}"
