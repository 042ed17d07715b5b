# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The kinds of issuers. The option ``issuer`` is a dictionary with one member, whose name is the kind.

``self_signed`` needs no settings, so that name alone is accepted too.
"""

from __future__ import annotations

from collections.abc import Mapping

from ....module_utils._base.errors import OptionError
from .acme_issuer import AcmeIssuer
from .adcs_issuer import AdcsIssuer
from .authority_issuer import AuthorityIssuer
from .issuer import Issuer, describe_unknown
from .pki_issuer import PkiIssuer
from .self_signed_issuer import SelfSignedIssuer
from .tasks_issuer import TasksIssuer

KINDS: dict[str, type[Issuer]] = {
    AcmeIssuer.kind: AcmeIssuer,
    PkiIssuer.kind: PkiIssuer,
    AuthorityIssuer.kind: AuthorityIssuer,
    TasksIssuer.kind: TasksIssuer,
    SelfSignedIssuer.kind: SelfSignedIssuer,
    AdcsIssuer.kind: AdcsIssuer,
}


def load(option: object, key: str = "") -> Issuer:
    """Return the issuer that the option ``issuer`` selects, without validating its settings.

    Raises:
        OptionError: The kind is unknown, or there are several. The message names ``key``, the key to certify.
    """
    prefix = f"issuer: for {key}" if key else "issuer"
    expected = f"it must have exactly one of {', '.join(KINDS)}"
    if option == SelfSignedIssuer.kind:
        return SelfSignedIssuer({})
    if not isinstance(option, Mapping):
        raise OptionError(f"{prefix}: {expected}")
    unknown = describe_unknown(option, KINDS, "kind")
    if unknown:
        raise OptionError(f"{prefix}: {unknown}; {expected}")
    if len(option) != 1:
        raise OptionError(f"{prefix}: {expected}")
    ((kind, settings),) = option.items()
    return KINDS[kind](settings)


def relies_on_notes(issuer_id: str) -> bool:
    """Return whether the vault must note every certificate of the issuer with this identifier."""
    kind = issuer_id.partition(" ")[0]
    return kind in KINDS and KINDS[kind].relies_on_notes


def may_be_public(issuer_id: str) -> bool:
    """Return whether the issuer with this identifier may be a public CA."""
    kind = issuer_id.partition(" ")[0]
    return kind not in KINDS or KINDS[kind].may_be_public


def signs_with_subject_key(option: Mapping[str, object] | None) -> bool:
    """Return whether a key with this unvalidated option ``issuer`` signs its own certificate."""
    return any(KINDS[kind].signs_with_subject_key for kind in option or () if kind in KINDS)
