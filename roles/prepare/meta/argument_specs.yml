# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Install what the modules need on a host
    description:
      - Installs the Python libraries that the collection's modules need, from the distribution's own packages.
      - On a host with tokens it also installs SoftHSM2, or what C(keyops_token_packages) names, and makes a virtual
        environment that has python-pkcs11, which Debian does not package. The modules run with its Python when the
        inventory says C(ansible_python_interpreter) for these hosts.
      - Of the host's facts it gathers which package manager and which Python it has.
    options:
      keyops_packages:
        description:
          - Packages to install. The default is those that have cryptography and pycryptodomex, under the names that they
            have for apt, dnf, zypper and apk. With another package manager it must be set.
        type: list
        elements: str
      keyops_efs:
        description: Accepted and without effect. The module data_recovery decrypts EFS files with the libraries alone.
        type: bool
      keyops_efs_packages:
        description: Accepted and without effect.
        type: list
        elements: str
      keyops_tokens:
        description:
          - The host's PKCS#11 tokens, as in C(tokens) of the module hsm_token. The role provision makes those that are not
            there, and the role prepare looks only whether there are any.
          - Keys on them are items of C(keyops_keys) whose C(key) is a C(pkcs11:) URI.
        type: list
        elements: dict
        default: []
      keyops_has_tokens:
        description: Whether the host has PKCS#11 tokens. The default is whether keyops_tokens has any.
        type: bool
      keyops_token_packages:
        description:
          - Packages to install on a host with tokens, which are the tokens' own software and Python's module venv.
          - The default is for SoftHSM2 and pkcs11-tool. Its Debian names are translated for dnf, zypper and apk.
        type: list
        elements: str
        default: [python3-venv, softhsm2, opensc]
      keyops_token_python:
        description: Path of the Python of the virtual environment, which is two folders below it.
        type: path
        default: /opt/keyops/venv/bin/python3
      keyops_token_libraries:
        description: What pip is to install there, when python-pkcs11 is not there.
        type: list
        elements: str
        default: ["python-pkcs11>=0.9.4"]
      keyops_system_python:
        description: The system's own Python, which makes the virtual environment and sees the packages.
        type: path
        default: /usr/bin/python3
      keyops_wheels:
        description:
          - Folder on the controller with wheels for the hosts, for hosts that reach no package index. It is copied to the
            host, and pip asks no index.
          - "Made by C(pip download --only-binary :all: --no-deps --python-version 3.11 python-pkcs11)."
        type: path
      keyops_package_index:
        description: URL of the package index that the hosts' pip asks. The default is what pip is configured for there.
        type: str
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
