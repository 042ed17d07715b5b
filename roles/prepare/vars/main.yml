# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# By package manager: the distribution's names of cryptography and pycryptodomex, in this order, and the remedy if it cannot find them.
__keyops_distributions:
  apt:
    packages: [python3-cryptography, python3-pycryptodome]  # this package provides the namespace Cryptodome
    remedy: The host's package lists may be missing or outdated; run apt-get update.
  dnf: &dnf
    packages: [python3-cryptography, python3-pycryptodomex]
    remedy: On RHEL and its derivatives, BaseOS and AppStream must be enabled, and python3-pycryptodomex is only in EPEL.
  dnf5: *dnf
  zypper:
    packages:
      - "python{{ __keyops_python_version }}-cryptography"
      - "python{{ __keyops_python_version }}-pycryptodomex"
    remedy: >-
      Ansible needs the collection community.general on the controller for zypper. On SLES, pycryptodomex is in SUSE
      Package Hub.
  apk:
    packages: [py3-cryptography, py3-pycryptodomex]
    remedy: >-
      Ansible needs the collection community.general on the controller for apk. On Alpine, py3-pycryptodomex is in the
      repository community.

# openSUSE and SLES have the libraries once for each Python.
__keyops_python_version: "{{ ansible_facts.python.version.major }}{{ ansible_facts.python.version.minor }}"
__keyops_libraries: "{{ [keyops_packages | default(__keyops_distributions[ansible_facts.pkg_mgr].packages[:1])] | flatten }}"
__keyops_sharing_package: "{{ __keyops_distributions[ansible_facts.pkg_mgr].packages[1] }}"
__keyops_sharing_library: pycryptodomex>=3.11,<4
__keyops_sharing_probe: import Cryptodome.Protocol.SecretSharing
# Debian's package cryptsetup would also change how the host boots.
__keyops_cryptsetup: "{{ 'cryptsetup-bin' if ansible_facts.pkg_mgr == 'apt' else 'cryptsetup' }}"
# keyops_disks without evaluating its credentials. Tasks read only this variable.
__keyops_disks: "{{ lookup('keyops.lifecycle.declared_keys', disks=true) }}"
__keyops_disk_packages: "{{ [__keyops_cryptsetup] if __keyops_disks else [] }}"
__keyops_token_venv: "{{ keyops_token_python | dirname | dirname }}"
__keyops_wheels_on_host: "{{ __keyops_token_venv }}/wheels"

# The defaults are Debian's names. Elsewhere venv is part of Python.
__keyops_token_packages: >-
  {{ [keyops_token_packages] | flatten | reject('eq', 'python3-venv') | map('regex_replace', '^softhsm2$', 'softhsm') | list
     if ansible_facts.pkg_mgr in ['dnf', 'dnf5', 'zypper', 'apk'] else [keyops_token_packages] | flatten }}
__keyops_venv_packages: "{{ ['python3-venv'] if ansible_facts.pkg_mgr == 'apt' else [] }}"
__keyops_environment_packages: "{{ __keyops_token_packages if keyops_has_tokens | bool else __keyops_venv_packages }}"

# The interpreter that runs the modules. Until Ansible has discovered one, the system's is assumed.
__keyops_module_python: >-
  {{ ansible_facts.discovered_interpreter_python | default(keyops_system_python)
     if ansible_python_interpreter | default('auto') is match('auto') else ansible_python_interpreter }}
__keyops_runs_in_environment: "{{ __keyops_module_python | dirname == keyops_token_python | dirname }}"
__keyops_needs_new_cryptography: "{{ keyops_post_quantum | bool and __keyops_module_probe.rc | default(1) != 0 }}"
__keyops_needs_environment: "{{ keyops_has_tokens | bool or __keyops_needs_new_cryptography | bool or __keyops_names_environment | bool }}"
# Modules that run in the virtual environment need the library for a key on a token, whichever tool has created the token.
__keyops_needs_pkcs11: "{{ keyops_has_tokens | bool or (__keyops_names_environment | bool and lookup('keyops.lifecycle._has_token_keys')) }}"
# Under a stricter umask, only root could use the virtual environment.
__keyops_with_public_umask: [/bin/sh, -c, 'umask 022 && exec "$@"', sh]

# A play with its own list of packages may install the library later.
__keyops_requires_sharing: "{{ __keyops_needs.needs_secret_sharing and keyops_packages is not defined }}"
# A host that can do without the library does not contact PyPI unasked.
__keyops_tries_sharing_wheel: "{{ __keyops_requires_sharing | bool or keyops_wheels | default('') != '' or keyops_package_index is defined }}"
__keyops_sharing_absence: pycryptodomex is not installed, so this host cannot archive or recover keys with a threshold of 2 or more.

__keyops_post_quantum_library: cryptography>=50,<52
# The modules can be imported even if the library's OpenSSL lacks the algorithms. The keys are discarded.
__keyops_post_quantum_probe: |
  import cryptography
  from cryptography.hazmat.primitives.asymmetric import mldsa, mlkem
  mldsa.MLDSA44PrivateKey.generate()
  mlkem.MLKEM768PrivateKey.generate()
  raise SystemExit(int(cryptography.__version__.split(".")[0]) < 50)
# This succeeds if the system is in FIPS mode, by the rule of plugins/module_utils/_base/fips.py.
__keyops_system_fips_probe: |
  import _hashlib, pathlib
  flag = pathlib.Path("/proc/sys/crypto/fips_enabled")
  if not (flag.exists() and flag.read_text().strip() == "1" or _hashlib.get_fips_mode()):
      raise SystemExit(1)
# This succeeds if cryptography is outside FIPS mode.
__keyops_library_fips_probe: |
  from cryptography.hazmat.backends.openssl import backend
  raise SystemExit(bool(getattr(backend, "_fips_enabled", False)))
