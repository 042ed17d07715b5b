# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
version: 1
name: default
description: What this collection recommends when nothing stricter is required.

all_usages:
  maximum_mode:
    value: '0640'
    source: keyops.lifecycle, docs/reference/policy.md (default)
    note: The owner may read and write, the group may read, and others have no access.

usages:
  signature: &signing
    algorithms:
      value: [rsa-2048+, ec-p256, ec-p384, ec-p521, ec-brainpoolp256r1, ec-brainpoolp384r1, ec-brainpoolp512r1, ed25519, ed448,
              ml-dsa-44, ml-dsa-65, ml-dsa-87]
      source: >-
        NIST FIPS 186-5, sections 5 to 7 (RSA, ECDSA, EdDSA); NIST FIPS 204, section 4 (ML-DSA); RFC 5639, section 3 (brainpool)
    deprecated_algorithms: &weak_rsa
      value: [rsa-2048]
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.6.3, table 4
      note: RSA-2048 has a strength of 112 bits, which is acceptable for protecting data only through 2030.
    archive:
      value: never
      source: keyops.lifecycle, rule 1 (a signing key is never archived)
      severity: critical
  certificate_signing: *signing
  authentication: *signing
  key_transport:
    algorithms:
      value: [rsa-2048+, ml-kem-512, ml-kem-768, ml-kem-1024]
      source: NIST SP 800-131A Rev. 2, section 6 (RSA); NIST FIPS 203, section 8 (ML-KEM)
    deprecated_algorithms: *weak_rsa
    archive: &archived
      value: required
      source: keyops.lifecycle, rule 5 (no key is ever lost)
      note: Everything encrypted to a lost key is lost, too. To remove the rule, use null or allowed.
    minimum_threshold: &quorum
      value: 2
      source: keyops.lifecycle, rule 3 (the quorum is enforced by cryptography)
  key_agreement:
    algorithms:
      value: [ec-p256, ec-p384, ec-p521, ec-brainpoolp256r1, ec-brainpoolp384r1, ec-brainpoolp512r1, x25519, x448]
      source: NIST SP 800-56A Rev. 3, appendix D (NIST curves); RFC 5639, section 3 (brainpool); RFC 7748 (X25519, X448)
    archive: *archived
    minimum_threshold: *quorum
