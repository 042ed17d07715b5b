# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List what PKCS#11 libraries do differently from the standard, and cannot be asked without changing the device.

This is the only place that recognizes a product. Each entry names its source. A library without an entry gets the
defaults: the standard's behaviour, which is checked on each new key (templates.py, probe.py).
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

#: How an object's label is changed:
#:
#: - ``in_place``: by setting CKA_LABEL, if the object is modifiable.
#: - ``by_id``: by setting CKA_ID. Label and ID are one unique name, which a key pair shares with its certificate.
#: - ``apparent``: by setting CKA_LABEL, but the first label returns if the library loses a separate object.
#: - ``none``: not at all.
Relabelling = Literal["in_place", "by_id", "apparent", "none"]


@dataclass(frozen=True)
class Deviations:
    """The known deviations of one library.

    Attributes:
        refuses_copies: C_CopyObject exists, but always fails.
        merges_copies: A second stored object with the same key overwrites the first.
        refuses_import: C_CreateObject exists, but takes no private key.
        refuses_private_data: C_CreateObject exists, but takes no private data object.
        relabelling: What C_SetAttributeValue does for a label, if that function exists.
        backs_up_only_extractable_keys: The vendor's backup omits keys that were created as unextractable.
        derives_public_keys: A public key object comes with its private key, and cannot be created before it.
        omitted_attributes: The attributes that a key's template must not mention, whatever their value.
        omitted_certificate_attributes: The same for a certificate's template.
        assigns_no_id: A key pair that is generated without an ID gets none.
        truncates_batch_reads: Reading several attributes succeeds although one is missing, and python-pkcs11 then
            drops all that follow.
        has_constant_usage: The usage attributes depend only on a key's type; CKA_ALLOWED_MECHANISMS has the truth.
        generates_dual_use_rsa: A generated RSA key signs and decrypts, whatever its template says.
        adds_decrypt_to_signing_keys: An RSA signing key always reports CKA_DECRYPT.
        blocks_after_refused_decryption: The session stays busy, and the key cannot be destroyed by this process.
        may_refuse_pss: RSA-PSS is listed, but whether a key that only signs can use it depends on the chip.
        repeats_handles: Once the object with the handle 1 is destroyed, new objects get the handles of existing ones,
            until the library is loaded again.
    """

    refuses_copies: bool = False
    merges_copies: bool = False
    refuses_import: bool = False
    refuses_private_data: bool = False
    relabelling: Relabelling = "in_place"
    backs_up_only_extractable_keys: bool = False
    derives_public_keys: bool = False
    omitted_attributes: tuple[str, ...] = ()
    omitted_certificate_attributes: tuple[str, ...] = ()
    assigns_no_id: bool = False
    truncates_batch_reads: bool = False
    has_constant_usage: bool = False
    generates_dual_use_rsa: bool = False
    adds_decrypt_to_signing_keys: bool = False
    blocks_after_refused_decryption: bool = False
    may_refuse_pss: bool = False
    repeats_handles: bool = False


#: By the token's model or manufacturer, or else by the library's manufacturer.
_KNOWN = {
    # github.com/Yubico/yubihsm-shell 2.6.0, pkcs11/
    "YubiHSM": Deviations(
        refuses_private_data=True,  # yubihsm_pkcs11.c, C_CreateObject
        derives_public_keys=True,  # observed: the device stores a pair as one object
        relabelling="apparent",  # yubihsm_pkcs11.c, C_SetAttributeValue
        backs_up_only_extractable_keys=True,  # yubihsm_pkcs11.c: the capability exportable-under-wrap
        omitted_attributes=("UNWRAP",),  # yubihsm_pkcs11.c: before 2.7.2, even false asks for a wrap key
        omitted_certificate_attributes=("MODIFIABLE",),  # yubihsm_pkcs11.c, C_CreateObject
    ),
    # github.com/Nitrokey/nethsm-pkcs11 2.0.0, pkcs11/src/
    "NetHSM": Deviations(
        refuses_copies=True,  # api/object.rs
        refuses_private_data=True,  # backend/key.rs
        derives_public_keys=True,  # observed: an import returns the public key's handle
        relabelling="by_id",  # api/object.rs
        truncates_batch_reads=True,  # api/object.rs
        has_constant_usage=True,  # backend/db/object.rs
        generates_dual_use_rsa=True,  # backend/key.rs, generate_key_from_template
    ),
    # github.com/tpm2-software/tpm2-pkcs11 1.9.0, src/lib/
    "tpm2-software.github.io": Deviations(
        refuses_import=True,  # object.c
        omitted_attributes=("VERIFY", "ENCRYPT"),  # tpm.c ties the first to decrypting, and the second to signing
        assigns_no_id=True,  # observed on swtpm
        blocks_after_refused_decryption=True,  # observed on swtpm
        may_refuse_pss=True,  # observed on swtpm
        repeats_handles=True,  # token.c, token_add_tobject
    ),
    # NSS softokn 3.87
    "NSS 3": Deviations(merges_copies=True),  # observed
    # github.com/OpenSC/OpenSC, src/libopensc/
    "piv_II": Deviations(adds_decrypt_to_signing_keys=True),  # pkcs15-piv.c
}

#: Each listed slot with its library's manufacturer, by ``id``. A python-pkcs11 slot does not refer to its library, and
#: slots of different libraries compare as equal. Holding the slot keeps its ``id`` unique.
_slots: dict[int, tuple[Any, str]] = {}


def register_slot(slot: Any, library: Any) -> None:
    """Remember the library of a python-pkcs11 slot. A TPM's token names only the maker of the chip."""
    _slots[id(slot)] = (slot, library.manufacturer_id or "")


def find(token: Any) -> Deviations:
    """Return the deviations of a python-pkcs11 token, such as ``session.token``. The device is not accessed."""
    _slot, library_manufacturer = _slots.get(id(token.slot), (None, ""))
    for name in (token.model, token.manufacturer_id, library_manufacturer):
        if name in _KNOWN:
            return _KNOWN[name]
    return Deviations()


def has_fixed_slots(token: Any) -> bool | None:
    """Return whether a new key may replace the one in its slot; None if that is not known of this token.

    Such a card can have keys that its token does not list: in a second token, or without a certificate.
    """
    # These give each new key an unused ID. The last is the SmartCard-HSM (OpenSC, pkcs15-sc-hsm.c).
    if token.model in ("YubiHSM", "NetHSM") or token.manufacturer_id == "www.CardContact.de":
        return False
    # OpenPGP, PIV and identity cards in OpenSC, and PIV in Yubico's ykcs11
    if token.model.startswith(("PKCS#15 emulated", "YubiKey")):
        return True
    return None
