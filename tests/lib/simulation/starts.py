# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The states from which random histories start. Random steps alone rarely reach those in which most can go wrong.

A state is prepared with ordinary commands, so a history is replayed and shrunk without knowing its start.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Start:
    """How a history continues after the step ``fleet``.

    Attributes:
        commands: The lines that prepare the state. They must be applicable to every fleet that can be drawn.
        favoured_steps: The steps that are dangerous in this state. Each is tried once, in random order, before other
            steps can end the state. They can be drawn again later, even if the history leaves out their subjects.
        omitted_fleet_choices: The choices of ``fleet`` that would prevent the state. The others are drawn as usual.
        only_steps: If there are any, the only steps that are drawn, each with the same weight.
        subject: The subject whose steps are drawn more often than usual, and never left out.
        needs_tokens: Whether the history starts from scratch instead on a machine without SoftHSM2.
    """

    name: str
    commands: tuple[str, ...] = ()
    favoured_steps: tuple[str, ...] = ()
    omitted_fleet_choices: tuple[str, ...] = ()
    only_steps: tuple[str, ...] = ()
    subject: str | None = None
    needs_tokens: bool = False


SCRATCH = Start("from scratch")

#: Both hosts use the same decryption key and the same TLS key.
SHARED_KEY = Start(
    "shared key",
    commands=("share_key host=host2 item=mail to=host1", "share_key host=host1 item=www to=host2", "provision"),
    favoured_steps=("scheduled_rotate", "rotate", "share_key", "remove_key", "steal_key", "retire_host"),
    omitted_fleet_choices=("shared",),
)

#: Too few agents are left to recover the archived keys, and the inventory reports that.
LOST_QUORUM = Start(
    "lost quorum",
    commands=("lose_agent_keys agent=anna quorum=yes officer=reports",),
    favoured_steps=("scheduled_rotate", "remove_key", "recover_key", "steal_key", "retire_host", "replace_lost_agents"),
)

#: The services failed during a rotation. The TLS keys have certified successors, and the mail gateway is down.
PENDING_ROTATION = Start(
    "pending rotation",
    commands=("scheduled_rotate days=65 outage=services",),
    favoured_steps=("rotate", "share_key", "remove_key", "steal_key", "break_into_host", "replace_host"),
    omitted_fleet_choices=("shared", "reuse_keys"),
)

#: A host has the receipt for a decryption key that the restored vault lacks.
LOST_ARCHIVE = Start(
    "lost archive",
    commands=("rotate limit=host2 all=yes", "restore_vault_backup age=0", "accept_rollback"),
    favoured_steps=("remove_key", "edit_key", "scheduled_rotate", "scale_in", "retire_host"),
    omitted_fleet_choices=("shared", "reuse_keys"),
)

#: The only backup lacks a host's new keys, their archives, a second holder of a key, and a ban.
OLD_BACKUP = Start(
    "old backup",
    commands=(
        "rotate limit=host2 all=yes",
        "share_key host=host2 item=mail to=host1 provision=yes",
        "steal_key key=key1",
    ),
    favoured_steps=(
        "restore_and_merge",
        "restore_and_merge",
        "request_decision",
        "hold",
        "replace_agent",
        "break_into_host",
        "retire_host",
        "mislabel_key",
    ),
    omitted_fleet_choices=("shared", "reuse_keys"),
)

#: A host has a TLS key, an archived decryption key and a CA key on its token. The fleet's CA has another token.
TOKENS = Start(
    "tokens",
    commands=("move_ca_to_token", "add_token_keys host=host1", "add_ca_key host=host1"),
    favoured_steps=(
        "rotate_token_key",
        "rotate_token_key",
        "lose_token",
        "replace_token",
        "respell_uris",
        "put_certificate_on_token",
        "run_without_tokens",
        "scheduled_rotate",
        "steal_key",
        "replace_issuer_host",
    ),
    omitted_fleet_choices=("post_quantum",),
    needs_tokens=True,
)

#: A host's token cannot wrap, so its decryption key was sealed in memory and imported.
THROUGH_MEMORY = Start(
    "through memory",
    commands=("add_importing_token host=host1",),
    favoured_steps=("lose_token", "replace_token", "rotate_token_key", "scheduled_rotate", "replace_agent"),
    omitted_fleet_choices=("post_quantum",),
    needs_tokens=True,
)

#: Both hosts use the same TLS key and the same decryption key on one HSM.
SHARED_HSM = Start(
    "shared HSM",
    commands=("share_token",),
    favoured_steps=(
        "rotate_token_key",
        "join_hsm",
        "leave_hsm",
        "replace_sharers",
        "rotate_without_sharers",
        "restore_and_merge",
        "run_without_tokens",
        "scheduled_rotate",
        "steal_key",
        "retire_host",
    ),
    omitted_fleet_choices=("post_quantum",),
    needs_tokens=True,
)

#: An escrow agency has a deposit, and the policy requires that it can recover every key.
ESCROW = Start(
    "escrow",
    commands=("add_escrow_group", "set_rule rule=escrow", "deposit"),
    favoured_steps=(
        "deposit_from_restored_vault",
        "deposit",
        "set_rule",
        "drop_rule",
        "lose_agent_keys",
        "recover_key",
    ),
)

#: Each host has a root in a file.
FILE_CAS = Start(
    "file CAs",
    commands=("add_root host=host1", "add_root host=host2"),
    favoured_steps=("rotate_ca_key", "retire_ca_host", "replace_host", "replace_issuer_host", "edit_key"),
)

#: One host has a CA's key on its own token, and the other on an HSM that new hosts can share.
TOKEN_CAS = Start(
    "token CAs",
    commands=(
        "add_token_keys host=host1 only=hsm-tls",
        "share_token only=hsm-mail",
        "add_ca_key host=host1",
        "add_ca_key host=host2",
    ),
    favoured_steps=("rotate_ca_key", "retire_ca_host", "replace_sharers", "replace_issuer_host"),
    omitted_fleet_choices=("post_quantum",),
    needs_tokens=True,
)

_CA_STEPS = (
    "renew_mesh_ca",
    "rekey_mesh_ca",
    "lose_mesh_ca",
    "steal_mesh_ca",
    "replace_mesh_ca",
    "rename_mesh_ca",
    "move_mesh_ca",
    "steal_member_key",
    "rotate_mesh_in_slices",
)

#: The inventory declares a root and an intermediate, whose members verify each other with CRLs.
PRIVATE_CA = Start("private CA", commands=("add_mesh",), favoured_steps=_CA_STEPS)

#: The same, and the root's host is switched off.
OFFLINE_ROOT = Start(
    "offline root",
    commands=("add_mesh", "take_root_offline"),
    favoured_steps=(*_CA_STEPS, "take_root_offline", "scheduled_rotate", "audit", "lose_controller_state"),
)

#: A station has delivered the first keys of two people.
PEOPLE = Start(
    "people",
    commands=("add_station",),
    favoured_steps=(
        *("renew_people", "marry", "leave_staff", "resend", "new_device", "lost_device"),
        *("overlap_order", "take_files", "take_files"),
    ),
    subject="staff",
    omitted_fleet_choices=("post_quantum",),
)

#: The same, with certificates from the private CA, whose members verify them.
PEOPLE_WITH_PRIVATE_CA = Start(
    "people with a private CA",
    commands=("add_mesh", "add_station private_ca=yes"),
    favoured_steps=(*_CA_STEPS, *PEOPLE.favoured_steps, "renew_people", "steal_delivered_key", "scheduled_rotate"),
    subject="staff",
    omitted_fleet_choices=("post_quantum",),
)

_PLAY_INCIDENTS = ("lose_key_of_play", "steal_key", "reinstall_host")

#: Only the team's play has the role's items. The steps that are left out expect every playbook to see every item.
TEAMS_PLAY = Start(
    "team's play",
    commands=("move_list_into_role",),
    favoured_steps=_PLAY_INCIDENTS,
    only_steps=(
        *_PLAY_INCIDENTS,
        *("delete_key", "restore_host", "recover_key", "break_into_host", "rebuild_host", "retire_host"),
        *("apply", "edit_and_apply", "lose_key_and_apply", "provision", "scheduled_rotate", "archive"),
        *("status", "audit", "wait", "follow_remedies", "continue_procedure"),
    ),
)

_BOUGHT_STEPS = ("apply_when_due", "renew_bought_certificate", "move_to_fleets_ca", "follow_remedies")

#: Two public sites have a public CA's certificates, with the item of ``adopt`` and with one that was written by hand.
#: An application has a data key. The steps that are left out expect every certificate to be from the fleet's CA.
ANOTHER_CA = Start(
    "another CA",
    commands=(
        "adopt_bought_certificate host=host1",
        "adopt_data_key host=host1",
        "declare_bought_certificate host=host2",
        "apply",
    ),
    favoured_steps=("apply_when_due", "follow_remedies"),
    only_steps=(
        *_BOUGHT_STEPS,
        *("adopt_bought_certificate", "declare_bought_certificate", "adopt_data_key", "repair"),
        *("apply", "provision", "scheduled_rotate", "rotate", "renew_now", "renew_ca", "status", "audit"),
        *("edit_and_apply", "steal_key", "continue_procedure", "break_web_site", "end_outages"),
    ),
)

#: The histories of one run take these in turn.
CYCLE = (
    SCRATCH,
    SHARED_KEY,
    LOST_QUORUM,
    TEAMS_PLAY,
    PENDING_ROTATION,
    LOST_ARCHIVE,
    TOKENS,
    ESCROW,
    SHARED_HSM,
    FILE_CAS,
    TOKEN_CAS,
    OLD_BACKUP,
    THROUGH_MEMORY,
    PRIVATE_CA,
    OFFLINE_ROOT,
    PEOPLE,
    PEOPLE_WITH_PRIVATE_CA,
    ANOTHER_CA,
)


def list_seeds(first: str, count: int, start: Start | None = None) -> list[str]:
    """Return the seeds of this many histories. Each after the first ends with a dot and its number.

    With ``start``, each has a number that selects it.
    """
    if start:
        return [f"{first}.{CYCLE.index(start) + turn * len(CYCLE)}" for turn in range(count)]
    taken = CYCLE.index(get_start(first))
    numbered = [f"{first}.{number}" for number in range(count) if number != taken]
    return [first, *numbered][:count]


def get_start(seed: str) -> Start:
    """Return the start that the number at the end of a seed selects, so that the seed alone repeats a history."""
    _first, dot, number = seed.rpartition(".")
    if not dot or not number.isdecimal():
        return SCRATCH
    return CYCLE[int(number) % len(CYCLE)]
