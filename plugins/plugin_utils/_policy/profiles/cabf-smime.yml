# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
version: 1
name: cabf-smime
description: >-
  CA/Browser Forum, S/MIME Baseline Requirements 1.0.12 (Multipurpose generation), with two keys of one usage each
  instead of one dual-use key.
extends: default

usages:
  signature:
    algorithms:
      value: [rsa-2048+, ec-p256, ec-p384, ec-p521, ed25519, ed448, ml-dsa-44, ml-dsa-65, ml-dsa-87]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 6.1.5
    certificate_max_validity: &validity
      value: 825d
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 6.3.2 (Strict and Multipurpose)
    certificate_required_key_usage:
      value: [digitalSignature]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 e
    certificate_forbidden_key_usage:
      value: [keyEncipherment, dataEncipherment, keyAgreement, keyCertSign, cRLSign, encipherOnly, decipherOnly]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 e (signing only)
      note: The requirements also allow dual use. This profile does not, because a dual-use key can never be archived.
    certificate_required_extended_key_usage: &email
      value: [emailProtection]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 f
    certificate_forbidden_extended_key_usage: &not_email
      value: [serverAuth, codeSigning, timeStamping, anyExtendedKeyUsage]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 f
  certificate_signing:
    certificate_required_key_usage:
      value: [keyCertSign, cRLSign]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, sections 7.1.2.1 b and 7.1.2.2 e
    certificate_forbidden_extended_key_usage:
      value: [serverAuth, codeSigning, timeStamping, anyExtendedKeyUsage]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.2 g
  key_transport:
    algorithms:
      value: [rsa-2048+, ml-kem-512, ml-kem-768, ml-kem-1024]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 6.1.5
    archive: &escrow
      value: allowed
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 4.12.1
      note: Subscribers must be notified of escrow, and others may archive their keys only with their consent (6.1.2).
    certificate_max_validity: *validity
    certificate_required_key_usage:
      value: [keyEncipherment]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 e (key management only)
    certificate_forbidden_key_usage:
      value: [digitalSignature, nonRepudiation, keyAgreement, keyCertSign, cRLSign, encipherOnly, decipherOnly]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 e (key management only)
      note: The Strict generation forbids dataEncipherment as well.
    certificate_required_extended_key_usage: *email
    certificate_forbidden_extended_key_usage: *not_email
  key_agreement:
    algorithms:
      value: [ec-p256, ec-p384, ec-p521]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 6.1.5
    archive: *escrow
    certificate_max_validity: *validity
    certificate_required_key_usage:
      value: [keyAgreement]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 e (key management only)
    certificate_forbidden_key_usage:
      value: [digitalSignature, nonRepudiation, keyEncipherment, dataEncipherment, keyCertSign, cRLSign]
      source: CA/Browser Forum S/MIME Baseline Requirements 1.0.12, section 7.1.2.3 e (key management only)
    certificate_required_extended_key_usage: *email
    certificate_forbidden_extended_key_usage: *not_email
