# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Install what the modules need on a host
    description:
      - Installs the Python libraries that the collection's modules need, from the distribution's packages.
      - If the distribution lacks pycryptodomex, a host that archives keys gets its wheel in a virtual environment. Other hosts
        do not fail for it, and get the wheel only if C(keyops_wheels) or C(keyops_package_index) is set.
      - It warns if sudo records the input of the modules, or requires a terminal.
      - On a host with tokens, it also installs C(keyops_token_packages) (SoftHSM2 by default), and creates a virtual environment
        with python-pkcs11, which Debian does not package. Set C(ansible_python_interpreter) of these hosts to the Python of that
        environment.
      - On a host with post-quantum keys, it installs cryptography 50 or later in the same virtual environment, unless the host's
        interpreter can already use them.
      - On a host with C(keyops_disks), it also installs cryptsetup.
      - The only facts that it gathers are the package manager and Python.
    options:
      keyops_packages:
        description:
          - Packages to install. The default is the packages of cryptography and pycryptodomex for apt, dnf, zypper and apk.
            Required with other package managers.
        type: list
        elements: str
      __keyops_disks:  # under its own name, Ansible would evaluate every credential
        aliases: [keyops_disks]
        description: The host's LUKS volumes, as in C(disks) of the module disk_keys. See C(docs/how-to/disks-and-age.md).
        type: list
        elements: dict
        default: []
        version_added: 1.1.0
      keyops_tokens:
        description:
          - The host's PKCS#11 tokens, as in C(tokens) of the module hsm_token. The role apply initializes missing tokens; the
            role prepare only checks whether the list is empty.
          - C(reinitialize) does not erase a token that holds a key of C(keyops_keys), or one that the vault knows to be in use.
          - Keys on tokens are items of C(keyops_keys) whose C(key) is a C(pkcs11:) URI.
        type: list
        elements: dict
        default: []
      keyops_has_tokens:
        description:
          - Whether the host has PKCS#11 tokens. The default is true if C(keyops_tokens) is not empty.
          - If it is false, the role still tries to install python-pkcs11 for a C(pkcs11:) item of C(keyops_keys), provided that
            C(ansible_python_interpreter) is the virtual environment's Python. If that installation fails, the role only warns.
        type: bool
      keyops_post_quantum:
        description:
          - Whether the host works with ML-DSA or ML-KEM keys. The default is true if an item of C(keyops_keys) has such an
            C(algorithm).
          - Set it for a host that only certifies, imports or recovers such keys, such as a CA's host.
        type: bool
        version_added: 1.1.0
      keyops_token_packages:
        description:
          - Packages to install on a host with tokens, which are the tokens' own software and Python's module venv.
          - The default is for SoftHSM2 and pkcs11-tool. Its Debian names are translated for dnf, zypper and apk.
        type: list
        elements: str
        default: [python3-venv, softhsm2, opensc]
      keyops_token_python:
        description: Path of the Python interpreter of the virtual environment, in the form C(VENV/bin/python3).
        type: path
        default: /opt/keyops/venv/bin/python3
      keyops_token_libraries:
        description: Requirements that pip installs into the virtual environment if python-pkcs11 is missing.
        type: list
        elements: str
        default: ["python-pkcs11>=0.9.4"]
      keyops_system_python:
        description: The system's Python interpreter, which creates the virtual environment and can import the installed packages.
        type: path
        default: /usr/bin/python3
      keyops_wheels:
        description:
          - Directory on the controller with wheels, for hosts without access to a package index. It is copied to the host, and
            pip uses no index.
          - "Fill it with C(pip download --only-binary :all: --python-version 3.11 pycryptodomex python-pkcs11)."
          - For post-quantum keys, download C('cryptography>=50,<52') in the same way.
        type: path
      keyops_package_index:
        description: URL of the package index for pip on the hosts. The default is pip's own configuration.
        type: str
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
