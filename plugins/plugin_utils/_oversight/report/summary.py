# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the closing summary of a playbook: the totals, a line for each key that matters, and the next step.

Only key references, key IDs, outcomes and errors are read, so no option and no secret can reach the summary.
A host can choose these texts, so their control characters are escaped.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from ....module_utils._base.errors import KeyLost, QuorumNotReached
from ....module_utils._base.formats.names import escape_controls, join_first, list_first
from ..._ansible import late_warnings, run_problems
from ..._ansible.failures import Failure
from . import archive_totals, causes, failure_lines, unreachable_hosts, verdict
from .key_outcomes import KeyOutcome, Subject, read_outcomes
from .play_hosts import Host

if TYPE_CHECKING:
    from .registered import Variables

_SHOWN = 10
_MAX_NAMED_ALIKE = 5
#: The steps in which a key can be listed although it has not changed.
_STEPS_WITHOUT_CHANGE = {"request", "decrypt"}
#: The next step if all failures have this class. The remedies in a message may be alternatives, so none is chosen.
_AFTER_ERROR = {
    KeyLost.__name__: "recover or replace the lost keys, as described above",
    QuorumNotReached.__name__: "when enough agents have approved, run this playbook again",
}
_AFTER_REQUEST = "ask the agents to approve the request, as described above"
_AFTER_ANY_ERROR = "correct the errors above, and run this playbook again"

#: A host and a key. The key is empty for what concerns a whole host.
_Name = tuple[str, str]
#: By host and key, what has happened.
Keys = Mapping[_Name, list[KeyOutcome]]


def format_summary(
    hosts: Sequence[Host], steps: Sequence[str], check_mode: bool, postponed: Sequence[str] = ()
) -> list[str]:
    """Return the lines of the summary. An unchanged key has none.

    ``postponed`` names the other hosts, for which a scheduled job had no time.
    """
    keys = read_keys(hosts, steps)
    reached, unreachable = _separate_unreachable(keys)
    lines = [_format_totals(hosts, keys, steps, check_mode), *format_keys(reached, check_mode)]
    lines += archive_totals.format_lines(hosts, steps)
    if unfinished := verdict.describe_unfinished(hosts):
        lines.append(unfinished)
    if postponed:
        lines.append(describe_postponed(postponed))
    if unreachable:
        lines.append(unreachable_hosts.format_line(unreachable))
    advice = late_warnings.list_for_summary()
    lines += map(escape_controls, list_first(advice, _SHOWN, ", as in the warnings above"))
    problems = run_problems.read()
    if problems:
        affected = {problem.host or "the controller" for problem in problems}
        hosts_with_problems = join_first(sorted(affected), _MAX_NAMED_ALIKE)
        lines.append(escape_controls(f"{hosts_with_problems}: {len(problems)} PROBLEM(S), listed after the recap."))
    next_step = _find_next_step(hosts, keys, check_mode)
    if next_step:
        lines.append(escape_controls(f"Next: {next_step}."))
    return lines


def read_keys(hosts: Iterable[Host], steps: Sequence[str]) -> Keys:
    """Return what the steps have done. A failed host has an entry even if the cause is unknown."""
    keys: dict[_Name, list[KeyOutcome]] = {}
    for host in hosts:
        outcomes = read_outcomes(host.variables, steps, host.failure)
        if host.has_failed and not any(outcome.failure for outcome in outcomes):
            outcomes.append(KeyOutcome(Subject(), "FAILED (see above)", undone=True))
        for outcome in outcomes:
            keys.setdefault((host.name, outcome.subject.name), []).append(outcome)
    return keys


def format_keys(keys: Keys, check_mode: bool) -> list[str]:
    """Return a line for each of up to ten keys, those with problems first, and one that counts the rest.

    If there are more keys, one of them stands for all whose problem has the same cause.
    """
    groups = _group_keys(keys)
    shown = {group[0]: keys[group[0]] for group in groups[:_SHOWN]}
    entries = _format_explained(shown, check_mode)

    lines = []
    for first, *alike in groups[:_SHOWN]:
        lines += entries[first]
        if alike:
            names = [f"{host} {key}".rstrip() for host, key in alike]
            lines.append(escape_controls(f"  Likewise: {join_first(names, _MAX_NAMED_ALIKE)}"))
    omitted = sum(map(len, groups[_SHOWN:]))
    lines = list_first(lines, len(lines), total=len(lines) + omitted)
    lines += _format_services({name: outcomes for name, outcomes in keys.items() if name not in shown})
    return lines


def format_call(host: str, variables: Variables, step: str, check_mode: bool) -> list[str]:
    """Return a line for each key that one call of a role has changed, or that needs attention."""
    keys: dict[str, list[KeyOutcome]] = {}
    for outcome in read_outcomes(variables, [step], None):
        # A host's failure is shown by the task that fails it, and a written file by its step.
        if outcome.subject.name and not outcome.is_about_file:
            keys.setdefault(outcome.subject.name, []).append(outcome)
    return [_format_key_line(host, outcomes, check_mode) for outcomes in keys.values()]


def _separate_unreachable(keys: Keys) -> tuple[Keys, dict[str, Failure]]:
    """Return all outcomes but failed connections, and the failure of each unreachable host."""
    others: dict[_Name, list[KeyOutcome]] = {}
    unreachable = {}
    for (host, key), outcomes in keys.items():
        for outcome in outcomes:
            failure = outcome.find_connection_failure()
            if failure:
                unreachable[host] = failure
            else:
                others.setdefault((host, key), []).append(outcome)
    return others, unreachable


def _group_keys(keys: Keys) -> list[list[_Name]]:
    """Return the keys of each entry of the summary, problems first. If all keys can be shown, each has its own."""
    problems = {}
    others = []
    for name, outcomes in keys.items():
        undone = [outcome for outcome in outcomes if outcome.undone]
        if undone:
            problems[name] = _identify_cause(name, undone)
        else:
            others.append([name])
    if len(keys) <= _SHOWN:
        return [[name] for name in problems] + others
    return causes.group(problems) + others


def _identify_cause(name: _Name, undone: Sequence[KeyOutcome]) -> causes.Cause:
    """Return the cause of a key's problems. Without an error class, its kind is the outcome, such as LOST."""
    failures = [outcome.failure for outcome in undone if outcome.failure]
    classes = [failure.error_class for failure in failures if failure.error_class]
    kind = classes[0] if classes else undone[0].text.partition(" (")[0]
    texts = [outcome.text for outcome in undone] + [failure.message for failure in failures]
    return causes.identify(kind, " ".join(texts), *name)


def describe_postponed(hosts: Sequence[str]) -> str:
    """Return the line for the hosts for which a scheduled job had no time."""
    return escape_controls(
        f"{len(hosts)} host(s) NOT STARTED before the job's time limit: {join_first(hosts, _MAX_NAMED_ALIKE)}. "
        "The next run continues with them. To reach all hosts in one run, raise the job's timeout or forks."
    )


def _describe_no_change(check_mode: bool) -> str:
    """Return the sentence for a run that has nothing to list."""
    return "No key would be changed." if check_mode else "No key was changed."


def _format_totals(hosts: Sequence[Host], keys: Keys, steps: Sequence[str], check_mode: bool) -> str:
    failed = sum(host.has_failed for host in hosts)
    if "prepare" in steps:
        return f"{len(hosts) - failed} of {len(hosts)} host(s) {'would be' if check_mode else 'are'} prepared."

    of_hosts = f"{len(hosts)} host(s), {failed} failed."
    if not keys:
        # A host that has failed in the middle of a step could not report what it had changed.
        return of_hosts if failed else f"{of_hosts} {_describe_no_change(check_mode)}"
    verb = "processed" if _STEPS_WITHOUT_CHANGE.intersection(steps) else "changed"
    if check_mode:
        verb = f"would be {verb}"
    return f"{of_hosts} {_count_keys(keys, undone=False)} key(s) {verb}, {_count_keys(keys, undone=True)} unfinished."


def _count_keys(keys: Keys, undone: bool) -> int:
    """Count the keys for which something was left undone, or else those for which something was done."""
    count = 0
    for (_host, key), outcomes in keys.items():
        of_key = [outcome for outcome in outcomes if not (outcome.is_about_service or outcome.is_about_file)]
        if key and any(outcome.undone == undone for outcome in of_key):
            count += 1
    return count


def _find_next_step(hosts: Sequence[Host], keys: Keys, check_mode: bool) -> str | None:
    """Return what the operator has to do now, if anything. The lines above it have the details."""
    classes = {host.failure.error_class if host.failure else "" for host in hosts if host.has_failed}
    if len(classes) == 1:
        return _AFTER_ERROR.get(classes.pop(), _AFTER_ANY_ERROR)
    if classes:
        return _AFTER_ANY_ERROR

    undone = [outcome for outcomes in keys.values() for outcome in outcomes if outcome.undone]
    if undone and all(outcome.is_pending for outcome in undone):
        return "have the requests approved at the CA, and run this playbook again"
    if _count_keys(keys, undone=True):
        return "check the unfinished keys above"
    if not _count_keys(keys, undone=False):
        return None
    if check_mode:
        return "to make these changes, run this playbook without --check"
    for outcomes in keys.values():
        if outcomes[-1].text == "requested":
            return _AFTER_REQUEST
    return None


def _format_explained(keys: Keys, check_mode: bool) -> dict[_Name, list[str]]:
    """Return the line of each host and key, followed by the messages that no other line of that host includes."""
    errors = {}
    for name, outcomes in keys.items():
        errors[name] = [outcome.failure for outcome in outcomes if outcome.failure and outcome.failure.message]

    entries = {}
    first_hosts: dict[tuple[str, ...], str] = {}
    for (host, key), own_errors in failure_lines.drop_repeated(errors).items():
        outcomes = keys[host, key]
        if own_errors:  # the explanation ends with the classes
            outcomes = [_remove_class(outcome) for outcome in outcomes]
        explanation = failure_lines.format_errors(own_errors, key)
        first_host = first_hosts.setdefault(tuple(explanation), host)
        if explanation and first_host != host:
            explanation = [escape_controls(f"  The same error as on {first_host}.")]
        entries[host, key] = [_format_key_line(host, outcomes, check_mode), *explanation]
    return entries


def _format_services(keys: Keys) -> Iterator[str]:
    """Yield one line for each service of these hosts and keys that was not notified or checked, and for each reason."""
    hosts_by_text: dict[str, dict[str, None]] = {}
    unchecked = set()
    for (host, _key), outcomes in keys.items():
        for outcome in outcomes:
            if outcome.is_about_service:
                hosts_by_text.setdefault(outcome.text, {})[host] = None
            if outcome.is_unchecked:
                unchecked.add(outcome.text)
    for text, hosts in hosts_by_text.items():
        names = join_first(list(hosts), _MAX_NAMED_ALIKE) if text in unchecked else ", ".join(hosts)
        yield escape_controls(f"{names}: {text}")


def _remove_class(outcome: KeyOutcome) -> KeyOutcome:
    """Return an outcome whose text does not end with the class of its error."""
    if outcome.failure is None:
        return outcome
    return replace(outcome, text=outcome.text.removesuffix(f" ({outcome.failure.error_class or 'see above'})"))


def _format_key_line(host: str, outcomes: list[KeyOutcome], check_mode: bool) -> str:
    """Return the summary line of one key: its host, location and short ID, and everything that happened to it."""
    key_id = None
    texts = []
    for outcome in outcomes:
        if key_id is None and outcome.subject.key_id:
            key_id = outcome.subject.key_id[:16]
        text = outcome.text
        if check_mode and not (outcome.undone or outcome.is_about_service):
            text = f"would be {text}"
        if text not in texts:
            texts.append(text)
    names = [name for name in (host, outcomes[0].subject.location, key_id) if name]
    return escape_controls(f"{' '.join(names)}: {', '.join(texts)}")
