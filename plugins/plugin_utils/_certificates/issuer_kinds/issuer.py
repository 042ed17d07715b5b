# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The interface of all kinds of issuers. A new kind is one subclass of ``Issuer`` and one entry in registry.py.

An instance wraps the settings as the user wrote them. They may contain a passphrase, so no message quotes a value.
Whatever an issuer returns is untrusted: key_certificate validates it.
"""

from __future__ import annotations

import datetime
import difflib
import re
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar

from ....module_utils._base.algorithms import cannot_sign
from ....module_utils._base.errors import FileMissing, IssuerRefused, OptionError
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._pki.keys import post_quantum
from ....module_utils._pki.usage.csr_profiles import Content
from ....module_utils._protocol.acme_order import OrderItem
from ....module_utils._protocol.common import ArgumentSpec, TaskResult
from ....module_utils._protocol.revoked_certificates import CaDates
from ..._ansible.host_reply import CallStep
from ..._state.ledger.entries import issuer_notes
from ..._state.vault.contract import Vault
from .. import issuer_settings
from ..ca_lineages import Subject
from ..present_cas import PresentCa

if TYPE_CHECKING:
    from cryptography import x509

#: The settings that change a certificate, but not its CA.
_TERMS = ("profile", "days", "crl_url", "ca_issuers_url", "ocsp_url")
_OPTION_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,39}")


class Order(OrderItem):
    """A CSR for an issuer, with its key's usage and the path on the host of the certificate."""

    usage: str | None
    certificate: str
    #: If not empty, the CA holds this CSR under this reference: the issuer asks for the result, and submits nothing.
    reference: str


@dataclass(frozen=True)
class CheckContext:
    """What an issuer is checked against.

    Attributes:
        usage: The usage of the keys to certify. Without one, the policy is not checked.
        policy: The option ``policy`` as the user wrote it, or None.
        playbook_dir: The base of a CA's relative paths.
        decrypt: Whether to verify the passphrase of an encrypted CA or account key, which is slow by design.
        ca_obstacles: By the path of its certificate, why a CA that the inventory declares does not exist yet.
    """

    usage: str | None
    policy: object
    playbook_dir: str
    decrypt: bool = True
    ca_obstacles: Mapping[str, FileMissing] = field(default_factory=dict)


@dataclass(frozen=True)
class SubjectKey:
    """The facts of a key that decide whether an issuer can certify it.

    Attributes:
        algorithm: Empty if it is unknown, or the default of the key's usage.
        has_statement: Whether the key cannot sign, and another key signs its CSR (the option ``possession``).
        is_unsigned: Whether its CSR has no signature, because of the algorithm or of the key's token.
    """

    algorithm: str = ""
    has_statement: bool = False
    is_unsigned: bool = False


@dataclass(frozen=True)
class IssuerContext:
    """The parts of the task that an issuer needs to issue or revoke.

    Attributes:
        vault: The task's vault, or None.
        playbook_dir: The base of a CA's relative paths.
        call: The function that runs a step of key_certificate on the host. A revocation must not use it.
        check_mode: Whether to predict a revocation. Nothing is issued in check mode.
    """

    vault: Vault | None
    playbook_dir: str
    call: CallStep = field(repr=False)
    check_mode: bool = False


@dataclass(frozen=True)
class CrlContext:
    """The parts of the task that an issuer needs to sign a CRL. They mean the same as in ``IssuerContext``.

    Attributes:
        scope: A name that only the hosts of this play with the same vault share; empty if there is none.
    """

    vault: Vault | None
    playbook_dir: str
    check_mode: bool
    scope: str = ""


@dataclass(frozen=True)
class IssuerStatus:
    """What the controller knows about a CA's own certificate.

    Attributes:
        not_after: The earliest expiry in the CA's chain, or None if it is unknown.
        advice: Messages that are the same for all hosts.
        records: The CA's records, if the controller has them.
        subject: The CA's subject, if the controller has its certificate.
    """

    not_after: datetime.datetime | None = None
    advice: tuple[Message, ...] = ()
    records: Records | None = field(default=None, compare=False)
    subject: Subject | None = field(default=None, compare=False)


class Issuer(ABC):
    """One configured CA. The abstract members are all that a CA needs if the controller can call it directly."""

    #: The member of the option ``issuer`` that selects this class.
    kind: ClassVar[str]
    #: Whether a CA's certificate is known to get the path length and name constraints of its CSR.
    copies_ca_limits: ClassVar[bool] = False
    #: Whether each key signs its own certificate, so that there is no CA.
    signs_with_subject_key: ClassVar[bool] = False
    #: Whether it may be a public CA. A private CA is none, even if the controller's system roots include it.
    may_be_public: ClassVar[bool] = False
    #: Whether a CSR's common name may be an IP address.
    accepts_address_as_common_name: ClassVar[bool] = True
    #: The settings, as an Ansible argument spec.
    options: ClassVar[ArgumentSpec]
    #: Whether the issuer leaves each certificate in a file on the host, instead of returning it.
    replies_in_files: ClassVar[bool] = False
    #: Whether this collection keeps the CA's revocations, in files that may be lost.
    has_own_records: ClassVar[bool] = False
    #: Whether the CA certifies keys that cannot sign. It gets their CSRs only once they have answered a challenge.
    relies_on_challenge: ClassVar[bool] = False
    #: Whether only the vault's notes show which certificates are this issuer's. See ``select_noted``.
    relies_on_notes: ClassVar[bool] = False
    #: How the operator gets certificates that name a CRL or an OCSP responder.
    revocation_source_remedy: ClassVar[str] = "Have the CA add one to its certificate profile"
    #: How the operator gets certificates that last a year.
    lifetime_remedy: ClassVar[str] = "Ask the CA for a certificate profile that lasts a year or more"

    def __init__(self, settings: Any) -> None:
        self.settings = settings

    @abstractmethod
    def identify(self) -> str:
        """Return a stable identifier of the CA that begins with the kind, or "" if it cannot be determined.

        A changed identifier causes keys to be rotated. It must therefore omit credentials, validity periods and
        directories on the controller, which differ between checkouts of one inventory.
        """

    @abstractmethod
    def check(self, context: CheckContext) -> None:
        """Raise a KeyopsError if it is known, without the network, that no acceptable certificate will be issued."""

    @abstractmethod
    def issue(self, orders: Sequence[Order], context: IssuerContext) -> TaskResult:
        """Return a module result whose ``results`` has an ``IssuedRow`` for each CSR, in the same order.

        A refused CSR must not affect the others. Raise a KeyopsError only for a failure of all.
        """

    @abstractmethod
    def revoke(self, certificates: Sequence[str], reason: str, context: IssuerContext) -> TaskResult:
        """Return a module result whose ``results`` has a ``RevocationRow`` for each PEM certificate, in the same order.

        A certificate of another CA is never revoked, and must not affect the others. A repetition changes nothing.
        """

    def validate(self, key: str) -> None:
        """Raise OptionError if a setting is unknown or missing. ``key`` is the path or URI of the key to certify."""
        prefix = f"issuer.{self.kind}: for {key}"
        required = sorted(name for name, option in self.options.items() if option.get("required"))
        optional = sorted(self.options.keys() - set(required))
        expected = f"it needs {', '.join(required) or 'no option'}, and may have {', '.join(optional) or 'no other'}"
        if not isinstance(self.settings, Mapping):
            raise OptionError(f"{prefix}: it must be a dictionary; {expected}")

        unknown = describe_unknown(self.settings, self.options, "option")
        if unknown:
            raise OptionError(f"{prefix}: {unknown}; {expected}")
        missing = [name for name in required if name not in self.settings]
        if missing:
            raise OptionError(f"{prefix}: {missing[0]} is missing; {expected}")

    def check_settings(self, context: CheckContext) -> None:
        """Run the part of ``check`` that needs no file or secret. ``validate`` has passed."""
        if self.options:
            issuer_settings.read_options(self.options, dict(self.settings))

    def check_subject_key(self, key: SubjectKey) -> None:
        """Raise a KeyopsError if it is known that such a key will not get a certificate from this issuer."""
        problem = self.explain_unsupported_key(key)
        if problem:
            remedy = offer("use the issuer authority for this key, or another algorithm", "correct")
            raise IssuerRefused(f"the issuer {self.kind} cannot certify {key.algorithm} keys: {problem}", remedy)
        if key.is_unsigned and not (self.relies_on_challenge or self.replies_in_files):
            remedy = offer("Use the issuer authority, or restore the request that the key has signed", "correct")
            raise IssuerRefused(
                f"the issuer {self.kind} refuses an unsigned CSR, and this key's token does not let it sign",
                remedy + "; or rotate the key",
            )
        post_quantum.require_library(key.algorithm)  # the controller validates the CSR and the certificate

    def explain_unsupported_key(self, key: SubjectKey) -> str:
        """Return why this kind of CA refuses such a key, or "" if it may accept it."""
        if cannot_sign(key.algorithm) and not self.relies_on_challenge:
            return "they cannot sign their CSRs"
        return ""

    def check_signing_key(self, policy: object, playbook_dir: str, is_first: bool) -> None:
        """Compare the CA's key with a policy, if this collection signs with it. ``check`` has passed.

        Report its violations, or raise PolicyRefused. ``is_first`` is whether it is to sign an item's first
        certificate; a CA that could not revoke it raises IssuerRefused.
        """
        return

    def needs_tasks(self) -> bool:
        """Return whether it issues only through errands (_roles/routines/certification.py), and not by ``issue``."""
        return False

    def may_revoke(self, certificate: bytes, playbook_dir: str, vault: Vault) -> bool:
        """Return whether ``revoke`` is expected to succeed for a DER certificate, without asking the CA."""
        return False

    def find_revoking_module(self) -> str | None:
        """Return the module that _roles/routines/revoke.py must run instead of ``revoke``, if any."""
        return None

    def select_noted(self, certificates: Iterable[bytes], vault: Vault | None) -> set[bytes]:
        """Return the DER certificates that the vault notes as ordered from this issuer. See ``relies_on_notes``."""
        if vault is None:
            return set()
        issuer_ids = issuer_notes.read(vault, certificates)
        return {certificate for certificate, issuer_id in issuer_ids.items() if issuer_id == self.identify()}

    def needs_crl_task(self) -> bool:
        """Return whether only an Ansible task can renew the CA's CRL, instead of ``renew_crl``."""
        return False

    def compute_crl_id(self) -> str:
        """Return a digest that is equal for all issuers that share a CRL. See ``needs_crl_task``."""
        return ""

    def compute_batch_id(self, scope: str) -> str:
        """Return a digest that is equal for all CSRs that one task can sign together, or "" if there is no such task.

        Args:
            scope: Text that differs between hosts whose CSRs must not be signed together.
        """
        return ""

    def get_days(self) -> object:
        """Return the unvalidated validity period of new certificates, or None if the CA chooses it."""
        return self.settings.get("days")

    def list_terms(self) -> dict[str, str]:
        """Return the settings whose edit renews a certificate, unvalidated and as text. An unset one is empty."""
        names = [name for name in _TERMS if name in self.options]
        return {name: str(self.settings.get(name) or self.options[name].get("default") or "") for name in names}

    def omits_revocation_source(self) -> bool:
        """Return whether the settings show that new certificates name neither a CRL nor an OCSP responder."""
        return False

    def declines_revocation_source(self) -> bool:
        """Return whether the settings state that certificates need name neither of them."""
        return False

    def list_own_keys(self) -> list[str]:
        """Return the issuer's own keys that a play may generate, and that cannot be checked before it has."""
        return []

    def describe_for_rotation(self) -> dict[str, Any]:
        """Return the options that tell key_rotation which CA certifies a key. They are sent to the host."""
        return {"issuer_id": self.identify()}

    def check_host(self, hosts: Collection[str]) -> list[Message]:
        """Return advice if the CA is on a host that the inventory lacks."""
        return []

    def inspect(self, playbook_dir: str, now: datetime.datetime) -> IssuerStatus:
        """Return when the CA's own certificate expires, if the controller has it, with a warning if that is soon."""
        return IssuerStatus()

    def read_dates(self, playbook_dir: str) -> CaDates | None:
        """Return when the CA and its CRL expire, if the controller has their files."""
        return None

    def find_present_ca(self, playbook_dir: str, vault: Vault | None) -> PresentCa | None:
        """Return the CA that would sign now, if the controller has its certificate or a run has recorded it."""
        return None

    def read_revoked_keys(self, playbook_dir: str) -> dict[str, str]:
        """Return the key ID of each revoked certificate by serial number, as far as the CA's records are known."""
        return {}

    def fetch_ca_certificates(self, playbook_dir: str, vault: Vault | None) -> list[str]:
        """Return PEM texts with the CA's certificate and those above it, as far as the CA itself supplies them."""
        return []

    def get_mount(self) -> str | None:
        """Return the path of the CA on a vault server, at which the status can ask for those dates."""
        return None

    def predict_messages(self, playbook_dir: str, vault: Vault | None) -> None:
        """Report the messages that ``issue`` would cause, for check mode. ``check`` has passed."""
        return

    def check_renewal(self, current: x509.Certificate, requested: Content) -> None:
        """Raise the KeyopsError with which ``issue`` would refuse to renew a key's certificate, for check mode."""
        return

    def renew_crl(self, context: CrlContext) -> list[str]:
        """Sign the CRLs that are due, if this collection keeps the CA's, and return their paths."""
        return []


def describe_unknown(given: Mapping[Any, object], known: Collection[str], noun: str) -> str:
    """Name the first unknown member of a dictionary, and a similar known one; return "" if all are known.

    A name is not quoted if it may be a part of a secret, as when YAML has split a passphrase at a comma.
    """
    for name in given:  # reading a value evaluates its template, and an auditor may lack the secret
        if name in known:
            continue
        similar = difflib.get_close_matches(str(name), known, 1)
        is_plain_name = _OPTION_NAME.fullmatch(str(name)) and (given[name] is not None or similar)
        if not is_plain_name:
            return f"it has an unknown {noun} (check for a missing space after a colon, or missing quotes)"
        suggestion = f" (did you mean {similar[0]}?)" if similar else ""
        return f"the {noun} {name} is unknown{suggestion}"
    return ""
