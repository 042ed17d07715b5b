# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 6: ``--check`` changes nothing and predicts the run, and a repeated run changes nothing."""

from __future__ import annotations

import re
from collections.abc import Iterator

from simulation.checks import sharing
from simulation.checks.tokens import SWITCHED_ONCE
from simulation.checks.transition import Transition, require

#: These report what is left instead of failing in check mode, because the steps before have not happened.
_NEVER_FAIL_IN_CHECK_MODE = ("compromise", "retire_host")
#: These write reports on every run.
_REPORTS = ("audit", "status", "adopt", "import_keys")
#: The warning for a key on a token that other hosts may use (docs/reference/tokens.md).
_SHARED_TOKEN_KEY = re.compile("is also in use on|other hosts may use it")


def _list_changes(step: Transition) -> list[str]:
    """Return the files and vault objects that a run has created, changed or removed."""
    objects = {name for name, _content in step.before.vault.objects.items() ^ step.after.vault.objects.items()}
    return step.list_changed_files() + sorted(objects)


def _list_lasting_changes(step: Transition) -> list[str]:
    """Return the changes other than log events, reports, and the CA's memory of which notes it has already read."""
    changes = [name for name in _list_changes(step) if not name.startswith(("events/", str(step.world.desk)))]
    return [name for name in changes if not name.endswith("/compared-notes")]


def check_prediction(predicted: Transition, real: Transition) -> Iterator[str]:
    """Compare a run in check mode with the real run that has followed it."""
    # A login needs its library's lock even in check mode, which removes the lock file that a killed run has left.
    locks = tuple(f"{host.disk}/state/locks/" for host in predicted.world.hosts if host.token)
    changes = [name for name in _list_changes(predicted) if not name.startswith(locks)]
    require(not changes, "6: --check changes", f"it has changed {changes}")
    yield "6: --check changes nothing"

    if not predicted.outcome.succeeded:
        require(not real.outcome.succeeded, "6: --check fails wrongly", predicted.outcome.message)
    elif not real.outcome.succeeded and _is_predictable(predicted, real):
        require(False, "6: --check misses a failure", real.outcome.message)
    is_open = "check mode does not ask the CA whether it has decided" in predicted.outcome.screen
    is_approved = is_open and "ca_answer" not in real.world.variables
    if real.outcome.succeeded and real.run.playbook not in _REPORTS and not is_approved:
        detail = f"it reports changed={predicted.outcome.changed}; the run changes {_list_lasting_changes(real)}"
        require(predicted.outcome.changed == real.outcome.changed, "6: --check predicts", detail)
    result = "a failure" if not real.outcome.succeeded else "a change" if real.outcome.changed else "no change"
    yield f"6: --check predicts {result}"


def _is_predictable(predicted: Transition, real: Transition) -> bool:
    """Return whether check mode could know of a failure: it notifies no service, and sends no CA a request."""
    if real.run.playbook in _NEVER_FAIL_IN_CHECK_MODE:
        return False
    if real.run.playbook == "people" and re.search(" cannot sign: | not revoked: ", real.outcome.message):
        return False  # its check mode says that it asks no CA, not even one on the controller
    if "there is no CRL of" in real.outcome.message and "check mode cannot tell whether" in predicted.outcome.screen:
        return False
    if "a task of the issuer failed" in real.outcome.message:
        return False  # check mode does not run the user's tasks
    if "(certificate-outside-trusted-roots)" in real.outcome.message and real.list_new_certificates():
        return False  # only the CA's answer shows its root; once that is on the host, check mode must predict this
    if _has_failed_for_a_new_crl(real):
        return False
    if _has_only_split_a_new_address(real):
        return False  # addresses are compared in certificates, and check mode obtains none
    ca_answer = real.world.variables.get("ca_answer", "")
    if ca_answer.startswith("pending") and "has waited for the CA's approval" in real.outcome.message:
        return False
    if ca_answer.startswith("denied") and "the CA has denied request" in real.outcome.message:
        return False  # the denial is new; once a run has recorded it, check mode must predict it
    has_service_failed = "ServiceError" in real.outcome.output or "(old-certificate-served)" in real.outcome.message
    has_remote_ca_failed = "the CA on " in real.outcome.message or "cannot renew its CRL" in real.outcome.message
    has_ca_refused = "is never certified again" in real.outcome.message
    # Only the certificate that a CA has issued shows whether the host's clock accepts it.
    has_clock_conflict = any(remedy["action"] == "correct_clock" for remedy in real.outcome.remedies)
    return not (has_service_failed or has_remote_ca_failed or has_ca_refused or has_clock_conflict)


def _has_failed_for_a_new_crl(real: Transition) -> bool:
    """Return whether a run has failed for what a CA's host found while it signed. Check mode has no CA sign."""
    message = real.outcome.message
    if "(forgotten-revocation)" in message:
        return not real.world.is_ca_on_controller and bool(real.list_new_certificates())
    return "(hidden-revocations)" in message and any("/ca-records/" in path for path in real.list_changed_files())


def _has_only_split_a_new_address(real: Transition) -> bool:
    """Return whether a run has failed only for two keys of one address, which it has just had certified."""
    if not all("(split-address)" in str(failure.get("msg")) for failure in real.outcome.failures):
        return False
    addresses = [address for _key, new in real.list_new_certificates() for address in sharing.read_addresses(new)]
    return any(f"keys for {address}" in real.outcome.message for address in addresses)


def is_repeatable(step: Transition) -> bool:
    """Return False for a run that has put a question to the agents, after which the same command means something else.

    ``decide`` then asks a new question, and ``restore_host`` tries to restore the keys. The same goes for a rotation
    that has renewed the certificate of a shared token key: if that key is still due, the next one refuses it.
    """
    if step.run.includes("rotate") and _SHARED_TOKEN_KEY.search(step.outcome.screen):
        return False
    if SWITCHED_ONCE in step.outcome.screen:  # it asks for the next run
        return False
    new_objects = step.after.vault.objects.keys() - step.before.vault.objects.keys()
    has_asked = any(name.startswith(("decisions/", "requests/")) for name in new_objects)
    return not (has_asked and step.run.playbook in ("decide", "restore_host"))


def check_repetition(repeated: Transition) -> Iterator[str]:
    """Check the second of two identical runs, of which the first has succeeded."""
    require(repeated.outcome.succeeded, "6: repetition fails", repeated.outcome.message)
    changes = _list_lasting_changes(repeated)
    require(not changes, "6: repetition changes", f"the second run has changed {changes}")
    if repeated.run.playbook not in _REPORTS:
        require(not repeated.outcome.changed, "6: repetition reports a change", "nothing has changed")
    yield "6: a repeated run changes nothing"
