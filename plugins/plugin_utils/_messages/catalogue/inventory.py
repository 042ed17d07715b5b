# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about variables, and about the machines that a run uses."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "invalid-acceptance",
        Kind.PROBLEM,
        "An entry of `keyops_audit_accepted` is invalid, or the list comes from a host's facts",
        "Correct the list in the inventory. Until then, it accepts nothing",
        is_acceptable=False,
    ),
    Entry(
        "secret-in-collection",
        Kind.PROBLEM,
        "The lookup `password` has written a secret into the installed collection, where an upgrade deletes it",
        "Move the file into your project, and give the lookup that absolute path",
        is_acceptable=False,
    ),
    Entry(
        "encryption-with-secret-in-collection",
        Kind.REFUSAL,
        "A key would be encrypted with a secret that is stored in the installed collection",
        "Move the file into your project, and give the lookup that absolute path",
        is_acceptable=False,
    ),
    Entry(
        "sudo-logs-secrets",
        Kind.PROBLEM,
        "sudo's input log records the PINs and passphrases that a host receives",
        "Exempt Ansible's account in sudoers. If earlier runs were logged, change those secrets",
    ),
    Entry(
        "sudo-logs-input",
        Kind.ADVICE,
        "sudo logs its input on a host whose variables have no PIN or passphrase",
        "Exempt Ansible's account in sudoers before you add one",
    ),
    Entry(
        "unquoted-comment",
        Kind.ADVICE,
        "YAML has read a reason or comment as a number or boolean. It is only recorded, as text",
        "Put the value in quotes",
        is_about_host=False,
    ),
    Entry(
        "misleading-owner-name",
        Kind.ADVICE,
        "A key owner's name has surrounding whitespace or decomposed accents. It is used exactly as you wrote it",
        "Correct the name, unless keys are archived under it",
        is_about_host=False,
    ),
    Entry(
        "unquoted-name-in-recovery",
        Kind.ADVICE,
        "YAML has read a name in an item as a number. A recovery uses it as text, and `apply` refuses the item",
        "Put the name in quotes",
        is_about_host=False,
    ),
    Entry(
        "void-request-skipped",
        Kind.ADVICE,
        "A host remembers a recovery request that is void or unknown to the vault, so it is not used. A lost key "
        "still fails the run",
        "If a key is still lost, request it again",
    ),
    Entry(
        "invalid-request-skipped",
        Kind.ADVICE,
        "A recovery request fails verification, so it is rightly not used. A lost key still fails the run",
        "If a key is still lost, request it again",
    ),
    Entry(
        "requested-key-obstructed",
        Kind.PROBLEM,
        "A requested key is not recovered, because its destination is not free",
        "Free the destination, or request the key to another path",
    ),
    Entry(
        "unusable-recovery-destination",
        Kind.ADVICE,
        "A recovery request is created, and its destination needs a correction before the recovery, which would "
        "otherwise fail",
        "Correct the destination or its item before the recovery",
    ),
    Entry(
        "suspicious-secret",
        Kind.ADVICE,
        "A secret looks unintended, as with a line break at its end. It is used exactly as you gave it",
        "If that is not intended, correct the secret",
        is_about_host=False,
    ),
    Entry(
        "unknown-variable",
        Kind.PROBLEM,
        "A variable has this collection's prefix, but the collection does not know it. Its host gets no first key",
        "Correct its name, or delete it. If it is your own, use another prefix",
    ),
    Entry(
        "unquoted-key-owner",
        Kind.PROBLEM,
        "YAML has read `keyops_key_owner` as a number, which may differ from the name that you wrote",
        "Put it in quotes",
        is_acceptable=False,
    ),
    Entry(
        "extra-variable-cut",
        Kind.PROBLEM,
        "A value of `-e` was cut at its first space",
        "Quote it twice",
        is_acceptable=False,
    ),
    Entry(
        "no-variables-within-limit",
        Kind.ADVICE,
        "The hosts that your `--limit` selects declare nothing for this playbook, so there is nothing to do on them. "
        "An order for a person is refused instead",
        is_about_host=False,
    ),
    Entry(
        "playbook-variable-ignored",
        Kind.PROBLEM,
        "A variable next to your playbook does not reach the collection's playbooks",
        "Move it to the inventory, or to the `vars` of `import_playbook`",
    ),
    Entry(
        "ignored-file-not-searched",
        Kind.ADVICE,
        "The run fails for ignored variables next to your playbook, and an encrypted or unreadable file there may "
        "have more",
        is_about_host=False,
    ),
    Entry(
        "group-hides-key-list",
        Kind.PROBLEM,
        "A group's list of keys replaces that of an unrelated group",
        "Give each list a name of its own",
    ),
    Entry(
        "role-hides-key-list",
        Kind.PROBLEM,
        "`keyops_keys` in a role's `vars/` replaces the inventory's keys for the whole play",
        "Rename it, and pass it in the `vars` of `include_role`",
    ),
    Entry(
        "key-lists-not-added",
        Kind.ADVICE,
        "`keyops_keys` is built from `keyops_keys__NAME` variables, so they are not added a second time. A list that "
        "it does not use is a problem",
        "Give your own variables another prefix",
        is_about_host=False,
    ),
    Entry(
        "key-list-ignored",
        Kind.PROBLEM,
        "`keyops_keys` is built from some `keyops_keys__NAME` variables, so another list of that name is not added",
        "Give the variables that `keyops_keys` uses another prefix",
    ),
    Entry(
        "key-list-not-passed",
        Kind.PROBLEM,
        "A role has a list of keys, but does not pass it to the collection's role",
        "Pass it as `keyops_keys` in the `vars` of `include_role`",
    ),
    Entry(
        "staff-list-undefined",
        Kind.PROBLEM,
        "`keyops_people` uses an undefined value on every host that has it, so nothing was done",
        "Define that value",
    ),
    Entry(
        "validation-advice",
        Kind.ADVICE,
        "The playbook `validate` repeats other advice, or names input that is valid for some playbooks or with `-e`",
        is_about_host=False,
    ),
)
