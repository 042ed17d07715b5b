# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ansible masks every validated ``no_log`` value in all output. An issuer's public settings are not such."""

from __future__ import annotations

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator, ValidationResult

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import validation


def test_only_the_secrets_of_an_issuer_are_registered(monkeypatch: pytest.MonkeyPatch) -> None:
    registered: set[str] = set()

    class RecordingValidator(ArgumentSpecValidator):
        def validate(self, parameters: dict) -> ValidationResult:
            result = super().validate(parameters)
            registered.update(result._no_log_values)
            return result

    monkeypatch.setattr(validation, "ArgumentSpecValidator", RecordingValidator)
    engine = {"role": "tls", "days": 45, "vault": {"backend": "openbao", "token": "the-token"}}
    item = {"issuer": {"pki": engine}}
    item_spec = {"issuer": option_specs.DECLARED_KEYS["issuer"]}
    spec = {**item_spec, "keys": {"type": "list", "elements": "dict", "options": item_spec}}

    validation.read(spec, {**item, "keys": [item]})
    validation.read(option_specs.PKI_ENGINE, {**engine, "requests": ["a CSR"]})

    assert registered == {"the-token"}
