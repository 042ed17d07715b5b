# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the blank variables that may have caused a failure. An unanswered field of a survey is an empty string.

A blank extra variable hides the inventory's value. So it does not mean "not set" where the default would select more
hosts or keys, or replace a safeguard. Nothing is refused here: the option that receives the blank decides.
"""

from __future__ import annotations

from collections.abc import Mapping

from . import variable_names

#: Without their prefix, the variables for which a blank means "not set" or "none".
_MAY_BE_BLANK = """
    accept_new_vault accept_rollback agent_files audit_crypttab audit_expiring_within compromise_report
    compromised_certificate compromised_host compromised_keys decision_passphrase departed_owner deposit_file
    deposit_passphrase deposit_receipt deposits destruction_certificate dismiss_bans drill_folder duty expires_in
    find former_host host_is_gone import_encoding import_report issuer known_log_problems known_lost_heads letters_dir
    people_add_device people_confirm people_page_text people_profile people_departures people_dir people_domains
    people_lost_device people_new_device people_passwords_to people_resend policy proof_sample rebuilt receipts
    recover_into recover_keys report_metrics_file report_title request_all request_destination request_email
    returned revoke_first revoke_removed renew_before revoked_by_hand rotate_before state_dir status_file unfreeze
    unused_certificates vault_copy wheels write_off
"""


def explain(message: str, variables: Mapping[str, object]) -> str:
    """Return a failure's message, followed by the names of the blank variables that need a value."""
    blank = {name for name, value in variables.items() if isinstance(value, str) and not value}
    blank -= {variable_names.PREFIX + name for name in _MAY_BE_BLANK.split()}
    names = sorted(blank & variable_names.list_settable())
    if not names:
        return message
    verb = "is" if len(names) == 1 else "are"
    return f"{message.rstrip('.')}. {', '.join(names)} {verb} blank: give a value, or omit the variable."
