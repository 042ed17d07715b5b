# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert an issuer's settings to the validated options of its module."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from typing import Any, cast

from ...module_utils._base import masking, messages, option_specs
from ...module_utils._base.errors import OptionError
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol.common import ArgumentSpec
from ...module_utils._protocol.signed_certificates import Options
from .._ansible import controller_paths, validation


def read_options(spec: ArgumentSpec, options: dict[str, Any], is_used: bool = False) -> dict[str, Any]:
    """Return an issuer's options with their defaults. Raise OptionError if one is invalid.

    The advice about them is reported only if the issuer ``is_used`` to issue or revoke.
    """
    try:
        params, advice = validation.read(spec, options)
    except OptionError as error:
        raise OptionError(f"issuer: {error.cause}", error.remedy) from error
    if is_used:
        messages.report(*advice)
    return params


def read_ca_options(
    settings: Mapping[str, Any], playbook_dir: str, csrs: Sequence[str] = (), is_used: bool = False
) -> Options:
    """Return the options of signed_certificates for a CA on the controller. See ``read_options``."""
    options = {**settings, "requests": list(csrs), "on_refusal": "skip"}
    options.pop("crl_directory", None)  # it belongs to the issuer alone
    validated = read_options(option_specs.SIGNING_CA, options, is_used)
    params = cast(Options, validated)
    if params["certificate"]:
        params["certificate"] = controller_paths.resolve_near_playbook(params["certificate"], playbook_dir)
    if params["records"] and not os.path.isabs(params["records"]):
        records = controller_paths.resolve_near_playbook(params["records"], playbook_dir)
        # The path stays relative, because the CA signs no first CRL in a directory that depends on the run.
        params["records"] = os.path.relpath(records, controller_paths.resolve(os.curdir))
        if is_used:
            cause = "issuer.authority.records: a run from another directory would not find the CA's records"
            remedy = Remedy(f"set it to {records}")
            messages.report(Message("relative-records-path", cause, remedy, place=params["certificate"]))
    return params


def describe_ca(params: Options) -> str:
    """Return the name of a CA for a message, without a PIN or pasted key material."""
    return f"the CA with the key {masking.quote_location(params['key'])}"


def require_dictionary(settings: object) -> Mapping[str, Any]:
    """Return an issuer's unvalidated settings, or raise OptionError if they are not a dictionary."""
    if not isinstance(settings, Mapping):
        raise OptionError("issuer: the settings of its kind must be a dictionary")
    return settings


def select(settings: object, names: Collection[str]) -> dict[str, Any]:
    """Return those of an issuer's unvalidated settings that have one of these names, without evaluating the others."""
    given = require_dictionary(settings)
    return {name: given[name] for name in names if name in given}
