# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Enrol a recovery agent on their own machine
    description:
      - Generates the agent's encryption, wrapping, signing and post-quantum keys, and issues a certificate for each. Key files
        are encrypted with the agent's passphrase. The keys never leave this machine or the agent's smart card.
      - The wrapping key is for keys that are archived from tokens.
      - A card is tested before its keys are certified. The role fails if the card cannot decrypt a share.
      - The signing certificate is self-signed, and the signing key signs the other certificates. To use your own CA, submit
        C(signing.csr), C(encryption.csr) and C(wrapping.csr) to it, and replace the certificates.
      - The agent sends C(agent.yml) to the officer, for C(keyops_recovery_groups). It contains only public data.
    options:
      keyops_agent:
        description: Name of the agent in their recovery groups.
        type: str
        required: true
      keyops_agent_dir:
        description: Directory on the agent's machine for keys and certificates. The default is C(~/keyops/NAME).
        type: path
      keyops_agent_passphrase:
        description: Passphrase of the key files. Required unless all keys are on a card.
        type: str
        no_log: true
      keyops_agent_pin:
        description:
          - User PIN of the card, for keys whose reference is a C(pkcs11:) URI without a C(pin-source).
          - The card must already be initialized, with the vendor's tool or the module hsm_token.
        type: str
        no_log: true
      keyops_agent_encryption_algorithm:
        description: Algorithm of the encryption key, RSA or a NIST curve.
        type: str
        default: rsa-3072
        choices: [rsa-2048, rsa-3072, rsa-4096, ec-p256, ec-p384, ec-p521]
      keyops_agent_signing_algorithm:
        description: Algorithm of the signing key.
        type: str
        default: ec-p256
        choices: [rsa-2048, rsa-3072, rsa-4096, ec-p256, ec-p384, ec-p521, ed25519]
      keyops_agent_wrapping_algorithm:
        description: Algorithm of the wrapping key, always RSA.
        type: str
        default: rsa-3072
        choices: [rsa-2048, rsa-3072, rsa-4096]
      keyops_agent_days:
        description: Validity period of the certificates, as a number of days or a period such as C(3y).
        type: str
        default: 1095
      keyops_agent_encryption_key:
        description:
          - Path of the encryption key, or the C(pkcs11:) URI of a key on a card. The default is C(encryption.key) in the agent's
            directory.
        type: str
      keyops_agent_signing_key:
        description: Path or URI of the signing key. The default is C(signing.key) in the agent's directory.
        type: str
      keyops_agent_wrapping_key:
        description:
          - Path or URI of the wrapping key. The default is C(wrapping.key) in the agent's directory.
          - Leave it empty for an agent without one, for example with an OpenPGP card, which has a single decryption key. Such an
            agent cannot be in the recovery groups of keys that are archived from tokens.
        type: str
      keyops_agent_post_quantum_key:
        description:
          - Path of the agent's ML-KEM key, which adds a post-quantum layer to their shares. The default is C(post-quantum.key) in
            the agent's directory.
          - Generating it requires cryptography 48 or later; with an older version, the role warns. An empty value means no such
            key. That is the default for an agent with a card, because cards do not support ML-KEM.
        type: str
      keyops_agent_post_quantum_algorithm:
        description: Algorithm of the ML-KEM key.
        type: str
        default: ml-kem-768
        choices: [ml-kem-768, ml-kem-1024]
      keyops_agent_accept_findings:
        description: Findings of the module hsm_info that are accepted for the card when the signing key is generated on it.
        type: list
        elements: str
        default: []
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before any change, instead of warnings at the end. Mistakes are unknown
            variables with the prefix C(keyops_), and encryption keys that would not be archived although C(archive) is not false.
        type: bool
        default: false
