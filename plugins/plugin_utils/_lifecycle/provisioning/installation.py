# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install the certificates that errands have obtained, and add them to the archive records."""

from __future__ import annotations

from ....module_utils._base.locations.location import KeyLocation
from ..._certificates import observed_certificates
from ..operations import archiving
from . import first_pass, issuer_upkeep
from .first_pass import Provisioning
from .pass_results import PassOutcome


def install(job: Provisioning) -> PassOutcome:
    """Run a pass that has only items of key_certificate and key_archive, and record it for the status."""
    host = job.host
    if job.items["key_archive"]:
        archiving.require_usable(host, job.settings.archiving)
    outcome = first_pass.provision(job).outcome
    if outcome.certified is None or host.vault is None or host.check_mode:
        return outcome

    certified = {row["key"] for row in outcome.certificate_rows if row["changed"]}
    new = {key: text for key, text in outcome.certified.installed.items() if key in certified}
    in_use = {key: text for key, text in new.items() if not KeyLocation.parse(key).is_successor}
    observed_certificates.record_new_certificates(host.vault, host.name, in_use, outcome.certificate_rows)
    issuers = {str(item["key"]): item["issuer"] for item in job.items["key_certificate"] if item["key"] in certified}
    issuer_upkeep.record_dates(issuers, host.vault, host.playbook_dir)
    return outcome
