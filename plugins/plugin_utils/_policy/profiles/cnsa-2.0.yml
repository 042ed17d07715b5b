# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
version: 1
name: cnsa-2.0
description: >-
  NSA's Commercial National Security Algorithm Suite 2.0 for national security systems, with the algorithms of CNSA 1.0
  as long as they may be used. SLH-DSA is not in the suite.
extends: default

usages:
  signature:
    algorithms:
      value: [ml-dsa-87, lms, xmss, rsa-3072+, ec-p384]
      source: >-
        NSA, The Commercial National Security Algorithm Suite 2.0 and Quantum Computing FAQ (PP-24-4014, version 2.1,
        December 2024), tables of general purpose algorithms and of algorithms allowed in specific applications; CNSSP
        15 (2016), annex B
      note: LMS and XMSS are for software and firmware only. RSA and ECDSA are those of CNSA 1.0.
    deprecated_algorithms: &classical_signing
      value: [rsa-3072+, ec-p384]
      source: &dates >-
        NSA, The Commercial National Security Algorithm Suite 2.0 and Quantum Computing FAQ (PP-24-4014, version 2.1,
        December 2024), timeframe
      note: >-
        New acquisitions are CNSA 2.0 compliant by 1 January 2027; CNSA 2.0 is mandated by 31 December 2031, unless
        otherwise noted. To drop CNSA 1.0 now, remove these from algorithms.
  certificate_signing: &other_signing
    algorithms:
      value: [ml-dsa-87, rsa-3072+, ec-p384]
      source: &suite >-
        NSA, The Commercial National Security Algorithm Suite 2.0 and Quantum Computing FAQ (PP-24-4014, version 2.1,
        December 2024), table of general purpose algorithms; CNSSP 15 (2016), annex B
    deprecated_algorithms: *classical_signing
  authentication: *other_signing
  key_transport:
    algorithms:
      value: [ml-kem-1024, rsa-3072+]
      source: *suite
    deprecated_algorithms:
      value: [rsa-3072+]
      source: *dates
    post_quantum_layer: &layer
      value: required
      source: *suite
      enforce: false
      note: The archive outlives the algorithms of CNSA 1.0 that seal it. Enforce it when all agents have ML-KEM keys.
    minimum_layer_algorithm: &layer_algorithm
      value: ml-kem-1024
      source: *suite
      enforce: false
      note: ML-KEM-768 is not in the suite. Enforce it when all agents have ML-KEM-1024 keys.
  key_agreement:
    algorithms:
      value: [ec-p384]
      source: CNSSP 15 (2016), annex B
      note: CNSA 2.0 itself has no key agreement. ML-KEM-1024 replaces it.
    deprecated_algorithms:
      value: [ec-p384]
      source: *dates
    post_quantum_layer: *layer
    minimum_layer_algorithm: *layer_algorithm
