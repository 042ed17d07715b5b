# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about notifying the services of a key."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "mismatched-pair-not-served",
        Kind.ADVICE,
        "No service is given a key with another key's certificate. `apply` repairs that pair, or fails",
    ),
    Entry(
        "first-certificate-not-served",
        Kind.ADVICE,
        "A key's first certificate is less than a day old, and its service may not be configured yet",
        "Configure the service to use it, or correct verify: from a day later, runs fail until this check passes",
    ),
    Entry(
        "certificate-not-served",
        Kind.PROBLEM,
        "`verify` fails for the certificate in use, or for a first certificate that is more than a day old",
        "Configure the service to use it and reload that, or correct verify",
    ),
    Entry(
        "old-certificate-served",
        Kind.PROBLEM,
        "A service still serves the old certificate after its reload or restart",
        "Fix what the service's log reports, or restart it, and run this again",
        is_acceptable=False,
    ),
    Entry(
        "reload-not-confirmed",
        Kind.PROBLEM,
        "A TLS server was only reloaded and not checked, and the host cannot find its sockets, it had a stolen key, or "
        "it was seen with the old certificate",
        "Restart the service, and run this again. Or give the item verify, or verify: false",
        is_acceptable=False,
    ),
    Entry(
        "service-not-named",
        Kind.PROBLEM,
        "A TLS server has a new certificate, but its item names no service that could be notified or checked",
        "Give the item restart, reload or verify. Only if no server uses the key, set verify: false",
        is_acceptable=False,
    ),
    Entry(
        "stopped-service-keeps-old-key",
        Kind.ADVICE,
        "The new key is installed. The old one stays as a fallback until the stopped services have run with it",
    ),
    Entry(
        "stopped-service-not-verified",
        Kind.ADVICE,
        "`verify.command` waits for a run in which the key's services are running",
    ),
    Entry(
        "failed-service-not-started",
        Kind.ADVICE,
        "A service had failed before this run, for another cause. It loads the new files when the operator starts it",
    ),
    Entry(
        "service-without-process",
        Kind.ADVICE,
        "A unit was notified without an error. systemd tracks no process for it, so nothing more can be checked "
        "without `verify`",
        "Set verify for its keys, or name the unit that runs the service",
    ),
    Entry(
        "service-part-not-notified",
        Kind.PROBLEM,
        "systemd does not pass a reload or restart on to a part of a service, which may still use the previous key",
        "Reload or restart that now, and name it in the key's reload or restart; or set verify",
    ),
    Entry("unknown-service", Kind.ADVICE, "In check mode: the service manager does not know a service"),
    Entry(
        "unit-cannot-reload",
        Kind.REFUSAL,
        "A key is not renewed or replaced, because its `reload` names a running unit that systemd cannot reload",
        "Move the unit from `reload` to `restart`",
        is_acceptable=False,
    ),
    Entry(
        "reload-would-fail",
        Kind.ADVICE,
        "In check mode: a service cannot be notified, because systemd cannot reload it",
        "Move the unit from reload to restart",
    ),
    Entry(
        "busy-service",
        Kind.ADVICE,
        "In check mode: a service cannot be notified, because an earlier action is still running",
    ),
    Entry(
        "earlier-reload-failed",
        Kind.ADVICE,
        "In check mode: the last reload or restart of a service has failed, so its key would be restored",
    ),
    Entry(
        "rejected-certificate-waits",
        Kind.ADVICE,
        "A run that fails because services have rejected a certificate keeps that for the next attempt",
        "To get another certificate, remove the file that the message names",
    ),
    Entry(
        "restore-not-logged",
        Kind.ADVICE,
        "A run has restored a previous key or certificate, and could not record that in the vault or on the host",
    ),
)
