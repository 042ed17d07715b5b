# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the controller, Ansible and the run as a whole."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry("warning-of-ansible", Kind.ADVICE, "Ansible has warned while it ran a module", is_about_host=False),
    Entry(
        "untested-version",
        Kind.ADVICE,
        "Python or a library has a version that the collection was not tested with",
        is_about_host=False,
    ),
    Entry(
        "ansible-lacks-feature",
        Kind.ADVICE,
        "This release of ansible-core lacks something that the run can do without",
        "Install a supported release, or update the collection",
        is_about_host=False,
    ),
    Entry(
        "missing-prerequisite",
        Kind.ADVICE,
        "In check mode, a directory, user or file is missing that an earlier task may create",
    ),
    Entry(
        "attribute-not-kept",
        Kind.PROBLEM,
        "A file did not keep an extended attribute or the ACL of the file that it replaces",
        "if a program needs that, set it again with setfattr or setfacl",
    ),
    Entry(
        "selinux-label-refused",
        Kind.PROBLEM,
        "A file did not get its SELinux type, so a confined service may be unable to read it",
        "As root, set the type with `chcon -t`",
    ),
    Entry(
        "host-process-timed-out",
        Kind.ADVICE,
        "The process that serves a task's steps on a host did not start in time, so each step starts its own. That is "
        "only slower",
        is_about_host=False,
    ),
    Entry(
        "controller-failed-earlier",
        Kind.ADVICE,
        "The run has failed already on localhost, so Ansible skips a later playbook that runs there",
        "Run this playbook again on its own.",
        is_about_host=False,
    ),
    Entry(
        "limit-leaves-no-work",
        Kind.ADVICE,
        "Your `--limit` selects no host on which this playbook has work, so it rightly does nothing",
        "Widen the limit, if this playbook should have work",
        is_about_host=False,
    ),
    Entry(
        "early-end-unnoticed",
        Kind.ADVICE,
        "The temporary directory is full, so the run does its work without the extra check for your own `meta: "
        "end_host`",
        "Free some space in the temporary directory, and run again",
        is_about_host=False,
    ),
    Entry(
        "unusable-connection-settings",
        Kind.ADVICE,
        "A host declares no keys, so the run has no work there. It lacks the connection settings to look for others",
    ),
    Entry(
        "sudo-requires-tty",
        Kind.ADVICE,
        "sudo requires a terminal, so it will refuse pipelined modules. Each task that needs one fails with this cause",
        "Exempt Ansible's account in sudoers",
    ),
    Entry(
        "unreadable-policy",
        Kind.ADVICE,
        "A recovery cannot read the policy. Its result is the same, because no policy applies to a recovery",
        is_about_host=False,
    ),
    Entry(
        "unreadable-expected-heads",
        Kind.PROBLEM,
        "`keyops_expected_heads` is invalid, or cannot be evaluated on this controller, so the check for a rollback "
        "lacks these heads",
        "Correct the variable, or omit it on this controller",
        is_about_host=False,
    ),
    Entry(
        "unreadable-log-signers",
        Kind.ADVICE,
        "A vault that has been migrated is treated as such, but its new address is not named, because "
        "`keyops_log_signing_certificates` cannot be evaluated on this controller. Nothing else in this run needs "
        "that list",
        is_about_host=False,
    ),
    Entry(
        "unwritable-id-file",
        Kind.ADVICE,
        "A task's IDs are in its result, but their spare copy cannot be written on the controller",
        "set KEYOPS_ID_FILE to a writable file",
        is_about_host=False,
    ),
    Entry(
        "masked-id",
        Kind.ADVICE,
        "Ansible masks part of an ID in its output",
        "Read it from the file of IDs",
        is_about_host=False,
    ),
    Entry(
        "remedy-for-other-vault",
        Kind.ADVICE,
        "A remedy names a playbook that would use another vault of the inventory",
        "Run it with `keyops_vault_of`",
        is_about_host=False,
    ),
    Entry(
        "roles-share-key",
        Kind.PROBLEM,
        "Two roles declare one key differently, so each undoes the other's work",
        "Give each role a key of its own, or declare it once",
    ),
    Entry(
        "undefined-optional-variable",
        Kind.PROBLEM,
        "An optional variable uses an undefined value, so it is ignored",
        "Define that value, or give it a default, as in `default('')`",
    ),
    Entry(
        "tokens-skipped",
        Kind.ADVICE,
        "The run fails for an unreadable list of keys. Until that is corrected, no token is erased, since it may have "
        "those keys",
    ),
    Entry(
        "unread-notify-tasks",
        Kind.ADVICE,
        "A job that works in batches runs all your notify tasks, but could not search some for `run_once` beforehand",
        "If a task needs all hosts at once, for example with run_once, give the job the variable keyops_serial: 100%",
        is_about_host=False,
    ),
    Entry(
        "unused-crl-not-renewed",
        Kind.ADVICE,
        "A CA has failed to renew a CRL that is not due, or that nothing is known to use",
        is_about_host=False,
    ),
    Entry(
        "crl-not-renewed-before-failure",
        Kind.ADVICE,
        "A CRL was not renewed for a host that fails anyway, for another cause",
    ),
    Entry(
        "due-crl-without-ca",
        Kind.ADVICE,
        "No declared CA that has answered has the key for a due CRL of delivered certificates. That CRL is not "
        "overdue yet, or nothing is known to use it",
        "Keep that CA declared, as an issuer or an item, until they have expired",
        is_about_host=False,
    ),
    Entry(
        "overdue-crl-without-ca",
        Kind.PROBLEM,
        "No declared CA that has answered has the key for an overdue CRL of delivered certificates",
        "Keep that CA declared, as an issuer or an item, until they have expired",
        is_about_host=False,
    ),
    Entry(
        "order-letters-not-withdrawn",
        Kind.ADVICE,
        "An order for a person's earlier keys is withdrawn and delivers nothing, but the agents may still have its "
        "letters",
        "The playbook agents withdraws them",
        is_about_host=False,
    ),
    Entry(
        "no-joint-letter",
        Kind.ADVICE,
        "The agents get one letter for each recovery request, because the joint letter was not written",
        is_about_host=False,
    ),
    Entry(
        "environment-leaves-fips",
        Kind.ADVICE,
        "You have asked for post-quantum keys, whose virtual environment does not use the host's FIPS mode",
        "Move the post-quantum keys to another host",
    ),
    Entry(
        "environment-not-used",
        Kind.ADVICE,
        "`prepare` has installed a library in a virtual environment. A task that needs it fails until Ansible uses "
        "that environment",
        "Set `ansible_python_interpreter` for the host",
    ),
    Entry(
        "library-not-installed",
        Kind.ADVICE,
        "`prepare` could not install a library that the host's inventory does not require",
    ),
    Entry(
        "timer-never-starts",
        Kind.PROBLEM,
        "A job's `on_calendar` matches no future date",
        "Correct on_calendar, unless you start those jobs yourself.",
    ),
    Entry(
        "job-input-unreadable",
        Kind.ADVICE,
        "A job is scheduled, but cannot read a file that it may never need. A run that needs it fails",
    ),
    Entry(
        "due-crl-of-unknown-host",
        Kind.ADVICE,
        "A due CRL was not renewed, but no host of this inventory uses it. The hosts that did may be gone; if not, "
        "their own runs fail",
        "Run with the whole inventory, or retire those hosts",
        is_about_host=False,
    ),
    Entry(
        "regenerate-ignored-by-apply",
        Kind.PROBLEM,
        "`apply` ignores an item's `regenerate`",
        "Remove that option. To replace the key now, set keyops_rotate_key_ids",
        is_acceptable=False,
    ),
    Entry(
        "selected-key-not-found",
        Kind.PROBLEM,
        "No call of `apply` has a key that `keyops_rotate_only` or `keyops_rotate_key_ids` names",
        "Correct the path or the ID",
        is_acceptable=False,
    ),
    Entry(
        "hosts-ended-by-own-tasks",
        Kind.PROBLEM,
        "Your own tasks have ended a host's play, so its work is unfinished",
        "Use `when` instead of `meta: end_play`, `end_batch` or `end_host` in your tasks, and run again",
        is_acceptable=False,
    ),
)
