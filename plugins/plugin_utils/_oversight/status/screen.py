# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format the status as text, for a terminal and for the audit's page. Long lists are cut, with a count of the rest."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized

from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._lifecycle.certification.held_requests import DENIED, PENDING
from ....module_utils._protocol.archive_status import (
    AgentRow,
    CaRow,
    CertificateSummary,
    DecisionRow,
    DeliveredRow,
    DeliveredSummary,
    DepositRow,
    DifferenceRow,
    DrillRow,
    HeldRequestRow,
    InstalledRow,
    KeyCounts,
    NextStepRow,
    OpenRow,
    RetirementRow,
    Row,
    Status,
    TallyRow,
    VolumeSummary,
)
from ..._custody.approvals import mailbox
from ..._custody.recoverability.explanations import explain_deposit, format_key_count
from ..._state.ledger import agent_standing
from ..._state.ledger.held_request import UNWANTED
from . import certificate_states, unlisted_hosts, volume_states

#: A label and its lines.
Section = tuple[str, list[str]]
#: The lines by label, before empty lines and None are removed.
_RawSections = Mapping[str, Sequence[str | None]]

_MAX_ROWS = 4
_MAX_AGENTS = 12
_MAX_STEPS = 6
_MAX_KEYS = 20
_MAX_EVENTS = 20
_LABEL_WIDTH = 17
_TEXT_WIDTH = 100
_COMMAND_PREFIX = "  ansible-playbook "
_LONG_ID = re.compile(r"\b([0-9a-f]{8})[0-9a-f]{56}\b")
_PROOF_TEXTS = {"proven": "proof {}", "unproven": "proof {} is too old", "failed": "proof FAILED {}", "lost": "LOST"}
_EXPIRY_TEXTS = {
    "valid": "expires {}",
    "due": "is DUE and expires {}",
    "overdue": "is OVERDUE and expires {}",
    "expired": "EXPIRED {}",
    "unrecoverable": "is for an UNRECOVERABLE key",
    "none": "not issued",
}
_KEYSLOT_TEXTS = {
    "valid": "unchanged at the last check",
    "not_checked": "not checked: the volume was absent or unreadable",
    "stale": "STALE: it has changed, so the key may not open the volume; run the playbook apply",
    "former": "no longer checked: the key was replaced, or its volume was retired",
    "untested": "none is recorded, so the key may not open the volume",
}
_VOLUME_LABELS = {
    "UNPROTECTED": volume_states.FAILING,
    "No tested slot": (volume_states.UNTESTED,),
    "To replace": (volume_states.BANNED, volume_states.RELEASED),
    "Not checked": (volume_states.NOT_CHECKED,),
}
_AGENT_STATE_ORDER = ("lost", "failed", "unproven", "proven")


def list_sections(status: Status) -> list[Section]:
    """Return the summary of a vault's status as labelled sections of text, without those that would be empty."""
    drill = status["drill"]
    agents = sorted(status["agents"], key=lambda row: _AGENT_STATE_ORDER.index(row["state"]))
    letters = sorted(status.get("letters", ()), key=lambda row: (not row["reason"], row["agent"]))
    unlisted = [unlisted_hosts.format_row(row) for row in status.get("unlisted_hosts", ())]
    departed = status.get("unfinished_departures", ())
    certificates = status.get("certificates")  # an audit.json of release 1.0.0 has none
    certificate_sections = _describe_certificates(certificates) if certificates else {}
    sections: _RawSections = {
        "Vault": [status["vault"], status["stale"]],
        "Archived keys": [_format_key_counts(status["counts"])],
        "NOT RECOVERABLE": _format_tally(status["not_recoverable"], "{keys}: {text}: {examples}"),
        "ALARMS": _format_tally(status.get("alarms", ()), "evidence of signing for {examples}: {text}"),
        "MISSING KEYS": _describe_differences(status.get("differences", ())),
        "Written off": _format_tally(status.get("written_off", ()), "{keys}: {text}: {examples}"),
        "At risk": _format_tally(status["at_risk"], "{keys}: {text}"),
        "Without a host": _format_tally(status["without_host"], "{keys}: {examples}"),
        "Not in inventory": [*_truncate(unlisted), unlisted_hosts.ADVICE] if unlisted else [],
        "Former agents": _format_tally(status["former_agents"], "{text} still form a quorum for {keys}"),
        "Old revisions": _truncate([_format_retirement(row) for row in status.get("retirements", ())]),
        **_describe_volumes(status.get("disks")),
        **certificate_sections,
        **_describe_deliveries(status.get("delivered")),
        **_describe_held_requests(status),
        "NOT REVOKED": _truncate([f"certificates of {owner}, who has left" for owner in departed]),
        "Agents": _truncate([_format_agent(row, status["time"]) for row in agents], _MAX_AGENTS),
        "Requests": _truncate([_format_approval_progress(row, f"for {row['host']}") for row in status["requests"]]),
        "Decisions": _truncate([_format_decision(row) for row in status["decisions"]]),
        "Letters": _truncate([mailbox.format_status_line(row) for row in letters], _MAX_AGENTS),
        "Holds": _format_tally(status["holds"], "{keys}: {text}"),
        "Freezes": _format_tally(status["freezes"], "{keys}: {text}"),
        "Deposits": _truncate([_format_deposit(row) for row in status["deposits"]]),
        "Last drill": [_format_drill(drill) if drill else "never"],
        "Problems": _truncate(status["problems"]),
        "Next": _format_next_steps(status["next"]),
    }
    return _clean_sections(sections)


def _describe_differences(rows: Sequence[DifferenceRow]) -> list[str]:
    """Return the first keys that their hosts lack, each with its remedy."""
    lines = []
    for row in rows[:_MAX_ROWS]:
        lines.append("{host}:{key}: {text}. {remedy}.".format(**row))
        if row["command"]:
            lines.append(f"  {row['command']}")
    return lines + _format_omitted_count(rows, _MAX_ROWS)


def _describe_volumes(summary: VolumeSummary | None) -> _RawSections:
    """Return the sections about LUKS volumes, if there are any."""
    if summary is None or not any(summary["counts"].values()):
        return {}
    counts = summary["counts"]
    parts = [f"{counts[state]} {state.replace('_', ' ')}" for state in volume_states.STATES if counts[state]]
    sections = {"Volumes": [f"{', '.join(parts)}, as runs last saw them"]}
    for label, states in _VOLUME_LABELS.items():
        lines = ["{host}:{device}: {detail}".format(**row) for row in summary["examples"] if row["state"] in states]
        total = sum(counts[state] for state in states)
        sections[label] = lines + _format_omitted_count(range(total), len(lines))
    return sections


def _describe_certificates(summary: CertificateSummary) -> _RawSections:
    """Return the sections about certificates, their services and their CAs."""
    counts = _count_certificates(summary)
    unseen = [row for row in summary["unknown"] if not row["seen"] and not row["requested"]]
    rolled_back = summary.get("rolled_back", [])
    former_ca = [f"{row['host']}:{row['key']}: its CA has another key or root" for row in summary.get("former_ca", [])]
    old_crls = [f"{row['host']}:{row['key']}: its crl_file is out of date" for row in summary.get("outdated_crls", [])]

    def format_rows(rows: Sequence[InstalledRow], states: Iterable[str], pattern: str) -> list[str]:
        total = sum(counts[state] for state in states)
        lines = [f"{row['host']}:{row['key']}: {pattern.format(**row)}" for row in rows]
        return lines + _format_omitted_count(range(total), len(rows))

    return {
        "Certificates": _format_certificate_counts(summary),
        "OVERDUE": format_rows(summary["overdue"], certificate_states.OVERDUE, "{state}, valid until {expires}"),
        "UNUSABLE": format_rows(summary["unusable"], certificate_states.UNUSABLE, "{state}, and no successor was seen"),
        "ROLLED BACK": format_rows(rolled_back, [certificate_states.ROLLED_BACK], "its services rejected a change"),
        "Former CA": _truncate(former_ca),
        "OLD CRL": _truncate(old_crls),
        "Not verified": format_rows(summary["unverified"], ["unverified"], "its services may have another certificate"),
        "Without verify": _format_unchecked(summary.get("unchecked", [])),  # an audit.json of release 1.6.0 lacks it
        "Unknown": format_rows(unseen, ["unknown"], "the key or its certificate was not seen"),
        "Lost": format_rows(summary["requested"], ["requested"], "its recovery was requested on {requested:.10}"),
        "No certificate": format_rows(summary["uncertified"], ["uncertified"], "the key was present on {seen:.10}"),
        "Recovered": format_rows(summary["recovered"], ["recovered"], "the key was present on {seen:.10}"),
        "Next to expire": format_rows(summary["next_to_expire"], [], "{expires}"),
        "CAs": _truncate([_format_ca(row) for row in summary["cas"]]),
    }


def _format_unchecked(rows: Sequence[InstalledRow]) -> list[str]:
    """Return the number of TLS keys that lack ``verify``, the first of them, and how to check them."""
    if not rows:
        return []
    keys = [f"{row['host']}:{row['key']} (key ID {row['key_id'] or 'unknown'})" for row in rows]
    return [
        f"{len(rows)} TLS key(s): what their services serve is not checked",
        *_truncate(keys),
        "To check a key, add verify to its item, and run apply",
    ]


def list_held_requests(status: Status) -> list[HeldRequestRow]:
    """Return the requests of hosts and people that CAs hold or have denied. A status of an earlier release has none."""
    summaries = (status.get("certificates"), status.get("delivered"))
    return [row for summary in summaries if summary for row in summary.get("held_requests", ())]


def _describe_held_requests(status: Status) -> _RawSections:
    lines: dict[str, list[str]] = {PENDING: [], DENIED: [], UNWANTED: []}
    delivered = status.get("delivered")
    of_people = delivered.get("held_requests", []) if delivered else []
    for row in list_held_requests(status):
        request = f"request {row['reference']}" if row["reference"] else "a request"
        subject = f"person {row['subject']} on {row['host']}" if row in of_people else f"{row['host']}:{row['subject']}"
        lines[row["state"]].append(f"{subject}: {request} of {row['since'][:10]}")
    return {
        "TO DENY at CA": _truncate(lines[UNWANTED]),
        "Pending at CA": _truncate(lines[PENDING]),
        "DENIED by CA": _truncate(lines[DENIED]),
    }


def _describe_deliveries(summary: DeliveredSummary | None) -> _RawSections:
    """Return the sections about people and delivered certificates, if there are any."""
    if summary is None:
        return {}
    has_people = summary["people"] or summary["left"]
    parts = [f"{count} {state}" for state, count in reversed(summary["counts"].items()) if count]
    totals = f"certificates: {', '.join(parts)}" if parts else None
    to_replace = [_format_delivered(row) for row in summary["to_replace"]]
    former_ca = ", ".join(_truncate(summary.get("former_ca", [])))  # an audit.json of release 1.4.0 lacks it
    return {
        "People": [
            f"{summary['people']} on staff, {summary['left']} left" if has_people else None,
            f"with certificates of a former CA: {former_ca}" if former_ca else None,
        ],
        "Delivered": [totals, *(f"next to expire: {_format_delivered(row)}" for row in summary["next_to_expire"])],
        "NEW KEYS NEEDED": to_replace + _format_omitted_count(range(summary["to_replace_count"]), len(to_replace)),
    }


def _format_delivered(row: DeliveredRow) -> str:
    kind = "signing" if row["signs"] else "encryption"
    state = _EXPIRY_TEXTS.get(row["state"], f"is {row['state'].upper()}").format(row["expires"][:10])
    return f"the {kind} certificate of {row['owner']} {state}"


def _count_certificates(summary: CertificateSummary) -> dict[str, int]:
    """Return the counts for the screen, on which a key that is known to be present or lost is not unknown."""
    counts = {certificate_states.ROLLED_BACK: 0, **summary["counts"]}  # an audit.json of release 1.1.0 lacks it
    return {**counts, "unknown": counts["unknown"] - counts["uncertified"] - counts["recovered"] - counts["requested"]}


def _format_certificate_counts(summary: CertificateSummary) -> list[str]:
    counts = _count_certificates(summary)
    parts = [f"{counts[state]} {state.replace('_', ' ')}" for state in certificate_states.STATES if counts[state]]
    if counts["uncertified"]:
        parts.append(f"{counts['uncertified']} not installed")
    if counts["recovered"]:
        parts.append(f"{counts['recovered']} not inspected since the key's recovery")
    if counts["requested"]:
        parts.append(f"{counts['requested']} whose key is lost")
    if not parts:
        return []

    lines = [f"{', '.join(parts)}, as runs last saw them"]
    hosts = summary["unrecorded_hosts"]
    if hosts:
        lines.append(f"none recorded for {', '.join(_truncate(hosts))}")
    return lines


def _format_ca(row: CaRow) -> str:
    if row["state"] == certificate_states.UNKNOWN:
        return f"{row['name']}: expiry not seen; for your own CA, run apply for the hosts that it has certified"
    certificate = _EXPIRY_TEXTS[row["state"]].format(row["expires"])
    crl = _EXPIRY_TEXTS[row["crl_state"]].format(row["crl_expires"])
    offline = f"; offline, needed for apply from {row['needed_from']}" if row.get("needed_from") else ""
    return f"{row['name']}: certificate {certificate}; CRL {crl}{offline}"


def _format_key_counts(counts: KeyCounts) -> str:
    """Return a line with the numbers of archived keys that are recoverable, at risk, unrecoverable or destroyed.

    Unrecoverable keys whose loss an operator has accepted are counted separately.
    """
    text = "{recoverable} recoverable ({at_risk} of them at risk), {not_recoverable} not recoverable".format(**counts)
    for name in ("written_off", "destroyed"):
        if counts.get(name):
            text += f", {counts[name]} {name.replace('_', ' ')}"
    return text


def _format_next_steps(steps: Sequence[NextStepRow]) -> list[str]:
    """Return the lines for the first recommended actions, each followed by its command if it has one.

    One run of apply does the work of many steps, which all name it. So its command is printed only once.
    """
    if not steps:
        return ["nothing to do"]

    lines = []
    for step in steps[:_MAX_STEPS]:
        lines.append(step["text"])
        command = f"  {step['command']}"
        is_repeated = command.endswith(" keyops.lifecycle.apply") and command in lines
        if step["command"] and not is_repeated:
            lines.append(command)
    return lines + _format_omitted_count(steps, _MAX_STEPS)


def format_summary(status: Status) -> list[str]:
    """Return the summary of a vault's status as lines for a terminal."""
    return list(_lay_out(list_sections(status)))


def format_missing_evidence() -> list[str]:
    """Return the lines which state that the status could not have noticed a restored backup."""
    text = (
        "not checked: this controller remembers no head of the vault's log, so a restored backup looks current. "
        "Keep its state directory between runs, or set keyops_expected_heads"
    )
    return list(_lay_out([("Rollback", [text])]))


def format_keys(rows: Sequence[Row]) -> list[str]:
    """Return the details of the archived keys that a search found, as lines for a terminal."""
    lines: list[str] = []
    for index, row in enumerate(rows[:_MAX_KEYS]):
        if index > 0:
            lines.append("")
        lines.extend(_lay_out(_describe_key(row)))
    return lines + _format_omitted_count(rows, _MAX_KEYS)


def _describe_key(row: Row) -> list[Section]:
    """Return the details of one archived key as labelled sections of text."""
    summary = None
    location = None
    if row["host"]:
        summary = "{algorithm}, {usage}, of {key_owner}".format(**row)
        location = f"{row['host']}:{row['place']}"
        if row["without_host"]:
            location += " (the host is not in the inventory)"

    state = "NOT RECOVERABLE"
    if row["recoverable"]:
        state = "recoverable"
        if row["risks"]:
            state += ", at risk"

    alarm = None
    if row["alarm"]:
        alarm = f"evidence of signing: {row['alarm']}"

    former_agents = None
    if row["former_quorum"]:
        former_agents = f"{', '.join(row['former_quorum'])} still form a quorum"

    certificates = ["{subject}, serial {serial}, expires {expires}".format(**item) for item in row["certificates"]]
    sections: _RawSections = {
        "Key": [row["key_id"], summary],
        "Location": [location],
        "State": [state, *row["causes"]],
        "Keyslot": [_KEYSLOT_TEXTS.get(row["keyslot"] or "")],
        "Written off": [row["written_off"]],
        "ALARM": [alarm],
        "Agents": [_format_share_holders(row)],
        "Former agents": [former_agents],
        "Holds": row["holds"],
        "Freeze ID": [row["freeze_id"]],
        "Deposits": [f"{group}: {text}" for group, text in row["deposits"].items()],
        "Certificates": certificates,
        "History": _format_history(row),
    }
    return _clean_sections(sections)


def _format_share_holders(row: Row) -> str | None:
    """Return a line with the agents who can approve a key's recovery and the threshold.

    Return None if the key has no recovery group.
    """
    if not row["group"]:
        return None

    holders = []
    for name in row["holders"]:
        if name in row["proven"]:
            holders.append(name)
        else:
            holders.append(f"{name} (no current proof)")
    names = ", ".join(holders) or "nobody"
    return f"{row['threshold']} needed of {row['group']}: {names}"


def _format_history(row: Row) -> list[str]:
    """Return a line for each of a key's latest events, with IDs shortened to eight digits."""
    lines = []
    for event in row["history"]:
        line = "{time} {action} ({outcome}, {actor}) {detail}".format(**event)
        lines.append(_LONG_ID.sub(r"\1", line))
    return _format_omitted_count(lines, _MAX_EVENTS) + lines[-_MAX_EVENTS:]


def _clean_sections(sections: _RawSections) -> list[Section]:
    """Drop empty lines and sections, and escape control characters so that vault data cannot affect a terminal."""
    cleaned = []
    for label, lines in sections.items():
        escaped = [escape_controls(line) for line in lines if line]
        if escaped:
            cleaned.append((label, escaped))
    return cleaned


def _lay_out(sections: Iterable[Section]) -> Iterator[str]:
    """Yield lines in two columns: each section's label, and its wrapped text. Commands are never wrapped."""
    wrapper = textwrap.TextWrapper(_TEXT_WIDTH, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
    for label, lines in sections:
        parts = []
        for line in lines:
            if line.startswith(_COMMAND_PREFIX):
                parts.append(line)
            else:
                parts.extend(wrapper.wrap(line))

        left_column = label
        for part in parts:
            yield f"{left_column:<{_LABEL_WIDTH}}{part}"
            left_column = ""


def _truncate(lines: Sequence[str], limit: int = _MAX_ROWS) -> list[str]:
    """Return the first ``limit`` lines, followed by a count of any omitted lines."""
    return list(lines[:limit]) + _format_omitted_count(lines, limit)


def _format_omitted_count(rows: Sized, shown: int) -> list[str]:
    """Return a line that states how many entries of a list are not shown, or no line if all are shown."""
    if len(rows) <= shown:
        return []
    return [f"({len(rows) - shown} more; keyops_status_file lists all)"]


def _format_tally(rows: Sequence[TallyRow], pattern: str) -> list[str]:
    """Format groups of keys that have the same problem or state as one line each, for the status report.

    Only the first few groups are shown, followed by the number of omitted ones. ``pattern`` may contain {keys} (the
    number of keys), {text} (the problem or state) and {examples} (the names of some keys).
    """
    lines = []
    for row in rows:
        examples = ", ".join(row["examples"])
        if row["key_count"] > len(row["examples"]):
            examples += ", ..."
        lines.append(pattern.format(keys=format_key_count(row["key_count"]), text=row["text"], examples=examples))
    return _truncate(lines)


def _format_agent(row: AgentRow, now: str) -> str:
    """Return a line with a recovery agent's groups, last decryption test, certificate expiry and number of keys."""
    if row["state"] == "unproven" and not row["last_proof"]:
        proof = "no proof yet"
    elif row["state"] == "unproven" and _is_recent(row["last_proof"] or "", now):
        proof = "was lost or removed, so needs a new proof"
    else:
        proof_time = row["last_proof"] or ""
        proof = _PROOF_TEXTS[row["state"]].format(proof_time[:10])

    verb = "expires" if row["expires"] > now else "EXPIRED"
    expiry = f"certificate {verb} {row['expires'][:10]}"
    return (
        f"{row['name']} ({', '.join(row['groups'])}): {proof}, {expiry}, can approve "
        f"{format_key_count(row['key_count'])}"
    )


def _is_recent(proof_time: str, now: str) -> bool:
    """Return whether a proof of this time has not expired."""
    return times.parse(proof_time) >= times.parse(now) - agent_standing.PROOF_VALIDITY


def _format_approval_progress(row: OpenRow, subject: str, held: int = 0) -> str:
    """Return a line that shows who has approved a recovery request or a decision of the agents, and who is awaited.

    Args:
        subject: A phrase for the line: "for <host>" for a recovery request, or "to <action>" for a decision.
        held: The number of keys that were put under a legal hold after the decision was created.
    """
    if not row["possible"]:
        state = "cannot be completed"
    elif row["needed"]:
        state = f"waiting for {row['needed']} of {', '.join(row['awaited'])}"
    else:
        state = "ready"

    approved = ""
    if row["approved"]:
        approved = f"approved by {', '.join(row['approved'])}; "

    keys = format_key_count(row["key_count"])
    if held:
        keys += f", {held} held since"
    return f"{row['id']} {subject}, {keys} ({row['reason']}): {approved}{state}; expires {row['expires']}"


def _format_decision(row: DecisionRow) -> str:
    """Return a line with the approvals of an open decision of the recovery agents, such as to destroy archived keys."""
    return _format_approval_progress(row, f"to {row['purpose']}", row.get("held", 0))


def _format_retirement(row: RetirementRow) -> str:
    """Return a line that states when the obsolete key shares of former agents will be destroyed, and any objection."""
    when = f"after {row['not_before']}" if row["not_before"] else "by the playbook agents"
    names = ", ".join(row["former_agents"])
    line = f"{format_key_count(row['key_count'])}: the revision of {names} is to be retired {when}"
    if row["objection"]:
        line += f"; OBJECTION by {row['objection']}"
    return line


def _format_deposit(row: DepositRow) -> str:
    """Return a line that states which copy of the archive an escrow agency has, and whether a receipt is missing."""
    parts = []
    if row["received"]:
        state = explain_deposit(row["counts"]) or "current"
        parts.append(f"has the deposit of {row['received'][:10]} ({state})")
    if row["awaiting_receipt"]:
        parts.append(f"has sent no receipt for the deposit of {row['awaiting_receipt'][:10]}")
    return f"{row['group']} {'; '.join(parts)}"


def _format_drill(drill: DrillRow) -> str:
    """Return a line with the date, host and duration of a test recovery of an archived key."""
    minutes, seconds = divmod(drill["seconds"], 60)
    if minutes >= 60:
        duration = f"{minutes // 60} h {minutes % 60} min"
    else:
        duration = f"{minutes} min {seconds} s"
    return f"{drill['completed'][:10]} on {drill['host']}, {duration} from request to recovery"
