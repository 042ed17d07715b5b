# SPDX-License-Identifier: GPL-3.0-or-later

"""The code in which faults are planted, and the tests that may notice them."""

from __future__ import annotations

_HOST = "plugins/module_utils"
_CONTROLLER = "plugins/plugin_utils"

#: When code moves from one of these files to a new one, add that file.
TARGETS = (
    # Usage
    f"{_HOST}/_pki/usage/eligibility.py",
    f"{_HOST}/_pki/usage/signing_evidence.py",
    f"{_HOST}/_pki/usage/encryption_evidence.py",
    f"{_HOST}/_pki/usage/ca_evidence.py",
    f"{_HOST}/_pki/usage/vouched_certificates.py",
    f"{_HOST}/_pki/usage/vouched_evidence.py",
    f"{_CONTROLLER}/_custody/archive/archive_decisions.py",
    # Sealing
    f"{_HOST}/_lifecycle/archiving/key_sealing.py",
    f"{_HOST}/_custody/sealing/groups.py",
    f"{_HOST}/_custody/sealing/seal_key.py",
    f"{_HOST}/_custody/sealing/open_key.py",
    f"{_HOST}/_custody/sealing/layer_requirement.py",
    # Quorum
    f"{_HOST}/_pki/statements/quorum.py",
    f"{_HOST}/_custody/release/revisions.py",
    f"{_HOST}/_custody/release/release.py",
    f"{_HOST}/_custody/release/approved_keys.py",
    # Removal
    f"{_HOST}/_lifecycle/key_access/key_removal.py",
    f"{_HOST}/_lifecycle/key_access/removal_reasons.py",
    f"{_CONTROLLER}/_lifecycle/removal/removal_check.py",
    f"{_CONTROLLER}/_lifecycle/removal/token_removal.py",
    # Archiving, generation and the status
    f"{_CONTROLLER}/_lifecycle/operations/archiving.py",
    f"{_CONTROLLER}/_lifecycle/operations/archive_checks.py",
    f"{_CONTROLLER}/_lifecycle/operations/archive_reading.py",
    f"{_CONTROLLER}/_lifecycle/operations/archive_storage.py",
    f"{_CONTROLLER}/_lifecycle/operations/archive_writing.py",
    f"{_CONTROLLER}/_custody/archive/archive_plans.py",
    f"{_CONTROLLER}/_lifecycle/operations/generation.py",
    f"{_CONTROLLER}/_lifecycle/operations/generation_plans.py",
    f"{_HOST}/_tasks/private_key.py",
    f"{_HOST}/_lifecycle/generation/questions.py",
    f"{_CONTROLLER}/_oversight/status/status_data.py",
)

#: Directories of unit tests that are about other code. Leaving them out saves time, and can only add survivors.
UNRELATED_TESTS = (
    "tests/unit/plugins/filter",
    "tests/unit/plugins/module_utils/_base",
    "tests/unit/plugins/module_utils/_data_recovery",
    "tests/unit/plugins/module_utils/_pki/ca",
    "tests/unit/plugins/module_utils/_pki/discovery",
    "tests/unit/plugins/plugin_utils/_ansible",
    "tests/unit/plugins/plugin_utils/_certificates",
    "tests/unit/plugins/plugin_utils/_state/vault",
    "tests/unit/roles",
    "tests/unit/tools",
)
