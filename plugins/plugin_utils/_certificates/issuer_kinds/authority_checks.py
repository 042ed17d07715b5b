# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the user's own CA before a key is generated or a certificate ordered. Nothing here writes."""

from __future__ import annotations

from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.errors import FileMissing, IssuerRefused, KeyNotFound, KeyopsError, WrongPassphrase
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.key_access import key_file_facts
from ....module_utils._pki.ca import ca_settings
from ....module_utils._pki.ca.authority import CertificateAuthority, compute_validity
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._protocol.key_storage import UNKNOWN_FILE
from ....module_utils._protocol.signed_certificates import CaKeyFacts, Options
from .. import absent_cas, issuer_settings
from . import issuer_keys


def check_ca(params: Options, is_on_controller: bool, decrypt: bool) -> CertificateAuthority | None:
    """Raise a KeyopsError if a CA cannot sign. Return the CA if its certificate is on the controller."""
    try:
        ca_settings.check_values(params)
        if not is_on_controller:
            return None
        ca = ca_settings.load_ca(params)
        ca_settings.check_records(Records(params["records"], params["certificate"], ca.key_id), params)
        if KeyLocation.parse(params["key"]).file is not None:
            _check_ca_key(params, ca, decrypt)
        ca.check_validity()
    except KeyopsError as error:
        raise explain_error(error, params, "cannot sign") from error
    return ca


def _check_ca_key(params: Options, ca: CertificateAuthority, decrypt: bool) -> None:
    """Raise a KeyopsError unless the CA's key file can be decrypted and matches its certificate."""
    if params["key_pin"] is None:
        if not decrypt and issuer_keys.is_encrypted(params["key"], params["key_passphrase"]):
            return
        facts = issuer_keys.read_facts(params["key"], params["key_passphrase"])
        if facts is not None and facts.key_id == ca.key_id:
            return

    # Not at the top: only a key that looks wrong needs it.
    from ....module_utils._lifecycle.key_access import personal_keys

    with personal_keys.open_keys(params, ["key"]) as (key,):
        ca.check_key(key)


def explain_error(error: KeyopsError, params: Options, failure: str) -> KeyopsError:
    """Return an error of the same class that names the CA, with a remedy if the message has none."""
    remedy = error.remedy
    if isinstance(error, (KeyNotFound, FileMissing)):
        path = params["key"] if isinstance(error, KeyNotFound) else params["certificate"]
        restore = offer("Restore the file on the controller", "restore_file", path=path)
        correct = offer("correct its path in issuer.authority", "correct")
        remedy = restore + ", or " + correct + f". {absent_cas.OPTION_HINT}"
    elif isinstance(error, WrongPassphrase):
        remedy = Remedy("Correct issuer.authority.key_passphrase")
    return type(error)(f"{issuer_settings.describe_ca(params)} {failure}: {error.cause}", remedy)


def require_writable_records(params: Options) -> None:
    """Raise IssuerRefused if a CA on the controller could not revoke a first certificate, unless that is accepted."""
    records = Records(params["records"], params["certificate"], ca_settings.load_ca(params).key_id)
    unwritable = ca_settings.check_records(records, params)
    if unwritable:
        messages.refuse(unwritable, IssuerRefused)


def check_key_policy(params: Options, is_on_controller: bool, policy: object, is_first: bool) -> None:
    """Compare a CA's key with the policy; report its violations, or raise PolicyRefused.

    Of a key on another host, only its location is known here. signed_certificates checks the rest there.
    """
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from ..._policy import ca_key_policy

    facts = CaKeyFacts(algorithm=None, file=UNKNOWN_FILE)
    if is_on_controller:
        facts = CaKeyFacts(algorithm=ca_settings.load_ca(params).algorithm, file=key_file_facts.read(params["key"]))
    name = issuer_settings.describe_ca(params)
    messages.report(*ca_key_policy.check_ca_key(policy, name, params["key"], facts, is_first))


def check_validity_limit(days: int, ca: CertificateAuthority | None, usage: str, policy: object, kind: str) -> None:
    """Raise PolicyRefused if the policy would refuse a certificate that is issued now for ``days`` days."""
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from ..._policy import policy_enforcement, policy_evaluation, policy_loading

    not_before, not_after = compute_validity(days, ca)
    rules = policy_loading.load_policy(policy)
    for violation in policy_evaluation.evaluate_certificate(rules, usage, not_before=not_before, not_after=not_after):
        text = f"the CA would issue certificates for {days} days"
        explained = replace(violation, text=text, remedy="set the issuer's days to at most that limit")
        # A rule that is not enforced causes its warning when the certificate is validated.
        policy_enforcement.refuse_violations([(f"issuer.{kind}.days", explained)])
