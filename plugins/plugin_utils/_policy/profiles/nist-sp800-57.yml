# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
#
# There is no recipient_usage_period, because the standard lets the private key for stored email outlive the public key.
# The standard has no key type for CAs, so their keys get the period of signature keys.
---
version: 1
name: nist-sp800-57
description: Key types, strengths and cryptoperiods of NIST SP 800-57 Part 1 Rev. 5.
extends: default

usages:
  signature:
    algorithms: &signing
      value: [rsa-2048+, ec-p256, ec-p384, ec-p521, ed25519, ed448]
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.6.1.1, table 2
      note: A strength of 112 bits or more. An RSA size between two rows of the table has at least the lower strength.
    originator_usage_period: &signature_period
      value: 3y
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.3.6, item 1 (private signature key), and table 1
      note: The table says one to three years.
    archive: &never
      value: never
      source: NIST SP 800-57 Part 1 Rev. 5, section 8.3.1, table 9 (private signature key)
      severity: critical
  certificate_signing:
    algorithms: *signing
    originator_usage_period: *signature_period
    archive: *never
  authentication:
    algorithms: *signing
    originator_usage_period:
      value: 2y
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.3.6, item 4 (private authentication key), and table 1
      note: The table says one to two years.
    archive:
      value: never
      source: NIST SP 800-57 Part 1 Rev. 5, section 8.3.1, table 9 (private authentication key)
      severity: critical
  key_transport:
    algorithms:
      value: [rsa-2048+]
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.6.1.1, table 2
    originator_usage_period:
      value: 2y
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.3.6, item 11 (public key-transport key), and table 1
      note: How long others may encrypt to the key. The table says one to two years.
    archive:
      value: allowed
      source: NIST SP 800-57 Part 1 Rev. 5, section 8.3.1, table 9 (private key-transport key)
  key_agreement:
    algorithms:
      value: [ec-p256, ec-p384, ec-p521]
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.6.1.1, table 2
    originator_usage_period:
      value: 2y
      source: NIST SP 800-57 Part 1 Rev. 5, section 5.3.6, item 14 (public static key-agreement key), and table 1
      note: The table says one to two years.
    archive:
      value: allowed
      source: NIST SP 800-57 Part 1 Rev. 5, section 8.3.1, table 9 (private static key-agreement key)
      note: Applies if the key is needed to reconstruct other keys, such as those of messages encrypted to it.
