# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the checks of private_key before and after keys on tokens are generated or destroyed."""

from __future__ import annotations

import time
from collections.abc import Mapping

from ..._base import messages
from ..._base.algorithms import NONSIGNING
from ..._base.errors import KeyExists, NotArchivedRefused, NotWrappable, OptionError, TokenError
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._lifecycle.generation.store import ExistingKey, KeySpec, PlannedAction
from ..._lifecycle.key_access.open_tokens import OpenToken, key_in_errors
from ..._pki.keys import token_key_match
from ..._pki.tokens import deviations, key_pairs, objects, probe, renaming, templates
from ..._pki.tokens import library as libraries
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.objects import TokenObject
from . import vendor_backup
from .generation_options import get_options, get_pair

#: The number of attempts to list a token's private keys.
_MAX_ATTEMPTS = 5


def list_attribute_faults(spec: KeySpec, existing: ExistingKey, token: OpenToken) -> list[str]:
    """Describe how the key's PKCS#11 attributes differ from the required ones."""
    options = get_options(spec)
    is_archived = existing.receipt is not None

    # In both requirements, None accepts either value.
    extractable = None
    if options.allows_backup:
        extractable = True
    elif options.archive == "never":
        extractable = False
    elif options.through_memory:
        extractable = None  # archiving finds out whether it was sealed before its import
    elif options.archive == "required" and not is_archived:  # a recovered key is not extractable
        extractable = True

    unwraps: bool | None = options.unwrap
    if not token.capabilities.can_copy:
        unwraps = None  # a card's own tool may let a decryption key unwrap; no card wraps anything
    elif options.unwrap and is_archived:
        unwraps = None  # it may have been recovered without the option, which causes only a warning

    attributes = templates.excuse_decryption(get_pair(existing).private, spec.usage, options.accept_findings)
    faults = templates.find_faults(attributes, spec.usage, extractable, unwraps, options.sealed)
    is_dual_use = attributes.get("sign") and attributes.get("decrypt")
    if is_dual_use and spec.usage not in NONSIGNING and deviations.find(token.token).generates_dual_use_rsa:
        line = probe.format_acceptance(options.accept_findings, [probe.DUAL_USE_RSA])
        faults.append(f"{probe.DUAL_USE_RSA.detail}, which you can accept with {line}")
    if spec.usage == "certificate_signing" and attributes.get("extractable") and not options.allows_backup:
        faults.append(f"an extractable CA key needs {vendor_backup.SETTINGS}")
    if spec.usage in NONSIGNING and extractable and attributes.get("extractable") is False:
        faults.append(
            "so it cannot be archived from there, and this host has no archive receipt for it. If the vault has it, "
            "give archive: possible; if not, replacing this key loses the data encrypted to it"
        )
    return faults


def require_matching_private_key(decision: PlannedAction) -> None:
    """Raise an error unless the token proves that a private key to destroy is the one that was archived.

    The key is tested against the public key under which it is archived. Keys that need no archive are not tested.
    """
    if not decision.relies_on_archive:
        return
    key = decision.required_key
    with key_in_errors(decision.spec.key):
        try:
            token_key_match.prove_match(get_pair(key).private)
        except TokenError as error:
            raise NotArchivedRefused(
                f"the token cannot prove that this is the key {key.facts.key_id[:16]}..., so it may be unarchived, "
                f"and is neither removed nor replaced ({error}). Give destroy_unarchived: true to destroy it "
                "permanently"
            ) from error


def check_can_archive(token: OpenToken, spec: KeySpec) -> None:
    """Raise NotWrappable if a key to generate on a smart card must be archivable (option ``archive: required``).

    Cards never export private keys. This is assumed rather than tested, because a test key would stay on the card.
    """
    is_required = get_options(spec).archive == "required" or (spec.is_archived_next and spec.usage in NONSIGNING)
    if is_required and not token.capabilities.can_wrap:
        remedy = "Use a file or another token"
        if token.capabilities.can_import:
            remedy = (
                "Set through_memory: true, to generate and seal it in this host's memory and then import it. For a "
                "card, generate the key in a file, archive it, and import it into the card with key_export"
            )
        raise NotWrappable(
            f"archive: the token or card {token.facts.label!r} cannot export keys in a supported format, so a key "
            f"generated on it can never be archived. {remedy}; or give archive: never"
        )


def report_missing_pss(token: OpenToken, spec: KeySpec, key: ExistingKey) -> None:
    """Report a new RSA key if its token refuses RSA-PSS."""
    if spec.usage not in ("authentication", "signature") or not lacks_pss(token, get_pair(key).private):
        return
    cause = f"{spec.key}: the token cannot make RSA-PSS signatures with this new key, so TLS 1.3 will fail with it"
    remedy = offer(f"For TLS, set algorithm: ec-p256 and run {APPLY.playbook}", "correct")
    place = KeyLocation.parse(spec.key).without_rotation_suffix  # so one acceptance also covers the successors
    if spec.usage == "authentication":
        messages.report(Message("tls-key-without-pss", cause, remedy, place, key.facts.key_id))
    else:
        messages.report(Message("token-key-without-pss", cause, remedy, place, key.facts.key_id))


def lacks_pss(token: OpenToken, private: TokenObject) -> bool:
    """Return whether a private key is an RSA key with which its token refuses the signatures of TLS 1.3."""
    if private.key_type != "RSA" or not deviations.find(token.token).may_refuse_pss:
        return False
    return not probe.can_sign_with_pss(private.handle)


def check_label_and_id(token: OpenToken, spec: KeySpec) -> None:
    """Raise KeyExists unless a new key may have the label and the ID in the URI.

    Raises:
        OptionError: The URI has no label, or a label or ID that the token does not accept.
    """
    uri = get_options(spec).uri
    if uri.label is None:
        raise OptionError(
            f"key: no private key has this id; {objects.describe_private_keys(token.objects)}. Name one of these, "
            "generate the key with the card's own tool, or name a new one by object= (its label)"
        )
    key_pairs.check_name(token.token, uri.label, uri.object_id)
    if token.list_private_keys(uri.label) and renaming.has_fixed_labels(token.capabilities):
        raise KeyExists("this token cannot relabel keys, so it cannot replace one safely; give another object=")
    if token.capabilities.relabelling == "by_id" and token.list_private_keys(uri.label):
        raise KeyExists(
            "regenerate: two keys cannot share a label on this token, so it cannot replace one in a single step; use "
            f"{APPLY.playbook}, or give another object="
        )
    if uri.object_id is None:
        return
    if token.list_private_keys(uri.label):
        by_name = str(KeyLocation.parse(spec.key).kind.locate_by_name(spec.key))
        remedy = offer("remove id= from its URI", "set_option", key=spec.key, option="key", value=by_name)
        raise KeyExists("a key with a given id cannot be replaced, since both would have it", remedy)
    for other in (*token.objects, *token.unproven_keys):
        if other.object_id == uri.object_id.hex() and other.kind.endswith("_key"):
            raise KeyExists(f"the id belongs to the object {other.label!r} on the token; give another")


def _list_private_keys(token: OpenToken) -> list[TokenObject]:
    """Return the labels and IDs of the token's private keys; retry, since another host may be destroying some."""
    for attempts_left in reversed(range(_MAX_ATTEMPTS)):
        try:
            with libraries.token_errors(f"reading the objects of the token {token.facts.label!r}"):
                return objects.list_names(token.session, "private_key")
        except TokenError:
            if not attempts_left:
                raise
        time.sleep(0.1)
    raise AssertionError("the last attempt returns or raises")


def list_label_conflicts(token: OpenToken, new_pairs: Mapping[str, tuple[KeySpec, Pair]]) -> list[TokenObject]:
    """Return other private keys that have the label of a new key pair, one for each label."""
    if not new_pairs:
        return []
    conflicts = {}
    for key in _list_private_keys(token):
        if key.label in new_pairs:
            _spec, pair = new_pairs[key.label]
            if key.object_id != pair.private.object_id:
                conflicts[key.label] = key
    return list(conflicts.values())
