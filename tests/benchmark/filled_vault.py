# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A vault with many archived keys, each with a certificate and an event, written without hosts."""

from __future__ import annotations

import datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts, PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import groups, seal_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity, pkcs8
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import new_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

HOSTS = 100
_DER = serialization.Encoding.DER


def fill(scene: story.Scene, keys: int) -> None:
    """Archive P-256 keys of ``HOSTS`` hosts to the scene's agents."""
    recovery_groups = groups.parse_groups(scene.groups(), 1, times.now())
    ca = ec.generate_private_key(ec.SECP256R1())
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, may_create=True) as vault:
        for index in range(HOSTS):
            host, objects, new = f"host{index}", {}, []
            for number in range(index, keys, HOSTS):
                owner = f"user{number}@example.com"
                key, certificate = _generate(owner, ca)
                sealed = seal_key.seal(key, "key_agreement", owner, recovery_groups)
                objects.update(new_archives.build_vault_objects(sealed))
                about = {"host": host, "place": f"/etc/ssl/private/{number}.pem", "certificates": [certificate]}
                new.append(new_archives.build_record(sealed, key.facts, **about))
            vault.create(objects)
            archived = [(key_id, "record 1") for key_id in records.add_many(vault, new)]
            event_log.append(vault, action="archive", outcome="success", actor="ops", host=host, keys=archived)


def _generate(owner: str, ca: ec.EllipticCurvePrivateKey) -> tuple[PrivateKey, bytes]:
    key = ec.generate_private_key(ec.SECP256R1())
    der = key.private_bytes(_DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    public_key = key.public_key().public_bytes(_DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    content = pkcs8.encode(pkcs8.bind_usage(pkcs8.parse(der), "key_agreement"))
    facts = KeyFacts(identity.key_id(public_key), "ec-p256", public_key, "key_agreement", "pkcs8")
    names = [x509.Name.from_rfc4514_string(f"CN={name}") for name in ("CA", owner)]
    validity = (times.now(), times.now() + datetime.timedelta(days=365))
    certificate = (
        x509.CertificateBuilder(*names, key.public_key(), x509.random_serial_number(), *validity)
        .add_extension(x509.KeyUsage(False, False, False, False, True, False, False, False, False), critical=True)
        .add_extension(x509.SubjectAlternativeName([x509.RFC822Name(owner)]), critical=False)
        .sign(ca, hashes.SHA256())
    )
    return PrivateKey(content, facts), certificate.public_bytes(_DER)
