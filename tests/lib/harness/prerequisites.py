# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The machine's prerequisites for tests, and the list of the tests and stages that were skipped for lack of one.

A test or stage is skipped only for a prerequisite that is listed here, never because it failed. With ``CI=true`` or in
``make test-all``, a missing prerequisite is a failure. Tests use ``require`` or the marker ``needs``
(prerequisites_plugin.py); stages use tests/tools/needs, which runs before any environment exists.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]
#: The exit status with which the scripts in tests/tools report that something is not available.
UNAVAILABLE = 3
#: What the SSH test hosts require.
FLEET = ("root", "debootstrap", "iproute2", "openssh-client")

_LIBRARIES = "/usr/lib/x86_64-linux-gnu"
_FROM_CONDA_FORGE = "install micromamba or run `make conda-forge`"
# Some tests replace the PATH to hide programs from the collection.
_PATH = os.environ.get("PATH", os.defpath)

#: Debian packages, with the programs and the files (absolute paths) that the tests use.
PACKAGES = {
    "acl": ("getfacl", "setfacl"),
    "age": ("age", "age-keygen"),
    "binutils": ("ld",),
    "chromium": ("chromium",),
    "cron": ("cron",),
    "cryptsetup-bin": ("cryptsetup",),
    "curl": ("curl",),
    "dbus": ("dbus-daemon", "dbus-send"),
    "debootstrap": ("debootstrap",),
    "e2fsprogs": ("mkfs.ext4", "debugfs"),
    "fdisk": ("fdisk",),
    "fuse3": ("fusermount3", "/dev/fuse"),
    "gcc": ("gcc",),
    "faketime": ("faketime",),
    "gnutls-bin": ("certtool", "p11tool", f"{_LIBRARIES}/libgnutls.so.30"),
    "gpg": ("gpg", "gpgconf"),
    "gpg-agent": ("gpg-agent",),
    "gpgsm": ("gpgsm",),
    "hiera-eyaml": ("eyaml",),
    "iproute2": ("ip",),
    "ldap-utils": ("ldapadd", "ldapmodify", "ldapsearch"),
    "libc6-dev": ("/usr/include/stdlib.h",),
    "libemail-outlook-message-perl": ("msgconvert",),
    "libgsf-bin": ("gsf",),
    "libnss3": (f"{_LIBRARIES}/libsoftokn3.so",),
    "libnss3-tools": ("certutil", "cmsutil", "pk12util"),
    "libtpm2-pkcs11-1": (f"{_LIBRARIES}/pkcs11/libtpm2_pkcs11.so",),
    "libtss2-tcti-swtpm0": (f"{_LIBRARIES}/libtss2-tcti-swtpm.so.0",),
    "libtss2-tcti-tabrmd0": (f"{_LIBRARIES}/libtss2-tcti-tabrmd.so.0",),
    "ntfs-3g": ("mkntfs", "ntfs-3g", "ntfsdecrypt"),
    "opencryptoki": ("pkcsslotd", f"{_LIBRARIES}/pkcs11/libopencryptoki.so"),
    "openjdk-17-jre-headless": ("keytool", "java"),
    "opensc": ("pkcs11-tool", "pkcs15-init"),
    "opensc-pkcs11": (f"{_LIBRARIES}/opensc-pkcs11.so",),
    "openssh-client": ("ssh", "ssh-keygen"),
    "patchelf": ("patchelf",),
    "pcscd": ("pcscd",),
    "pebble": ("pebble", "pebble-challtestsrv"),
    "procps": ("pgrep", "pkill"),
    "prometheus": ("promtool",),
    "pst-utils": ("readpst",),
    "putty-tools": ("puttygen",),
    "qemu-system-x86": ("qemu-system-x86_64",),
    "ripgrep": ("rg",),
    "shellcheck": ("shellcheck",),
    "slapd": ("slapd",),
    "softhsm2": ("softhsm2-util", "/usr/lib/softhsm/libsofthsm2.so"),
    "sqlite3": ("sqlite3",),
    "ssss": ("ssss-combine",),
    "swtpm": ("swtpm",),
    "systemd": ("systemd-analyze", "systemd-cryptenroll"),
    "systemd-container": ("systemd-nspawn",),
    "tcpdump": ("tcpdump",),
    "thunderbird": ("thunderbird",),
    "tpm2-abrmd": ("tpm2-abrmd",),
    "vsmartcard-vpcd": ("/usr/lib/pcsc/drivers/serial/libifdvpcd.so",),
    "wine": ("wine",),
    "xmlsec1": ("xmlsec1",),
    "tinyproxy-bin": ("tinyproxy",),
    "xvfb": ("Xvfb",),
    "ykcs11": (f"{_LIBRARIES}/libykcs11.so.2",),
    "zstd": ("zstd",),
}
#: Debian packages that provide modules, with a command that loads them.
MODULE_PACKAGES = {
    "libemail-address-perl": ("perl", "-MEmail::Address", "-e", ""),
    "perl": ("perl", "-MDigest::SHA", "-MJSON::PP", "-e", ""),
    "python3-cryptography": ("/usr/bin/python3", "-c", "import cryptography"),
}


@dataclass(frozen=True)
class Prerequisite:
    """A program, file or privilege that tests need and that a machine may lack."""

    description: str
    remedy: str
    detect: Callable[[], bool]


def is_installed(item: str) -> bool:
    """Return whether a program is on the PATH, or an absolute path exists."""
    if os.path.isabs(item):
        return os.path.exists(item)
    return shutil.which(item, path=_PATH) is not None


def _are_installed(items: Iterable[str]) -> bool:
    """Return whether all these programs are on the PATH or, if given as absolute paths, exist."""
    return all(is_installed(item) for item in items)


def _succeeds(*command: str) -> bool:
    """Run a command, and return whether its program exists and exits with status 0."""
    program = shutil.which(command[0], path=_PATH)
    if program is None:
        return False
    return subprocess.run([program, *command[1:]], capture_output=True, check=False).returncode == 0


def _is_root() -> bool:
    return os.geteuid() == 0


def _can_create_namespaces() -> bool:
    return _is_root() or _succeeds("unshare", "--map-root-user", "--mount", "--net", "true")


def _tool_reports_available(name: str, argument: str) -> bool:
    """Run the script ``tests/tools/NAME`` with one argument, and return whether it finds the tool that it looks for.

    Exit status 0 means yes, and 3 means no. Any other status raises CalledProcessError.
    """
    result = subprocess.run([CHECKOUT / "tests/tools" / name, argument], stdout=subprocess.DEVNULL, check=False)
    if result.returncode == UNAVAILABLE:
        return False
    result.check_returncode()
    return True


def _has_conda_program(pattern: str) -> bool:
    """Return whether a program is below .build/, or can be installed there from conda-forge."""
    return any((CHECKOUT / ".build").glob(pattern)) or _tool_reports_available("conda-forge", "--available")


def _has_actionlint() -> bool:
    return is_installed("actionlint") or _has_conda_program("actionlint-*/bin/actionlint")


def _has_hashicorp_vault() -> bool:
    return bool(os.environ.get("KEYOPS_HASHICORP_VAULT")) or _has_conda_program("servers/vault-*/bin/vault")


_OTHER_PREREQUISITES = {
    "root": Prerequisite("root", "run the tests as root", _is_root),
    "namespaces": Prerequisite(
        "user namespaces", "allow unprivileged user namespaces, or run the tests as root", _can_create_namespaces
    ),
    "debian-mirror": Prerequisite(
        "a Debian mirror",
        "use Debian, and run `apt-get update`",
        partial(_tool_reports_available, "vendor-library", "--available"),
    ),
    "conda-forge": Prerequisite(
        "conda-forge", _FROM_CONDA_FORGE, partial(_tool_reports_available, "conda-forge", "--available")
    ),
    "actionlint": Prerequisite("actionlint", f"put it on the PATH, or {_FROM_CONDA_FORGE}", _has_actionlint),
    "kerberos": Prerequisite("MIT Kerberos", _FROM_CONDA_FORGE, partial(_has_conda_program, "kerberos-*/sbin/krb5kdc")),
    "windows-python": Prerequisite(
        "Python for Windows", _FROM_CONDA_FORGE, partial(_has_conda_program, "wine/python/python.exe")
    ),
    "hashicorp-vault": Prerequisite(
        "HashiCorp Vault", f"set KEYOPS_HASHICORP_VAULT=/path/to/vault, or {_FROM_CONDA_FORGE}", _has_hashicorp_vault
    ),
}


def look_up(name: str) -> Prerequisite:
    """Return the description, remedy and detection function of something that tests need on the machine.

    ``name`` is a Debian package, ``python-VERSION``, ``openssl-VERSION``, or a name such as ``root``.
    """
    if name in PACKAGES:
        items = PACKAGES[name]
        return Prerequisite(", ".join(items), f"apt-get install {name}", partial(_are_installed, items))
    if name in MODULE_PACKAGES:
        return Prerequisite(name, f"apt-get install {name}", partial(_succeeds, *MODULE_PACKAGES[name]))
    product, _separator, version = name.partition("-")
    if product == "python":
        remedy = f"put python{version} on the PATH, or {_FROM_CONDA_FORGE}"
        return Prerequisite(f"Python {version}", remedy, partial(_tool_reports_available, "find-python", version))
    if product == "openssl":
        program = f"{name}/bin/openssl"
        remedy = f"link it to .build/{program}, or {_FROM_CONDA_FORGE}"
        return Prerequisite(f"OpenSSL {version}", remedy, partial(_has_conda_program, program))
    return _OTHER_PREREQUISITES[name]


@cache
def is_available(name: str) -> bool:
    """Return whether this machine has the named test prerequisite, such as a Debian package or ``root``."""
    return look_up(name).detect()


def explain_missing(names: Iterable[str]) -> str | None:
    """Return the first missing prerequisite with its remedy, or None if all are available."""
    # A misspelt name is an error even if an earlier prerequisite is missing.
    prerequisites = {name: look_up(name) for name in names}
    for name, prerequisite in prerequisites.items():
        if not is_available(name):
            return f"Requires {prerequisite.description}. Remedy: {prerequisite.remedy}"
    return None


def is_downloaded(name: str) -> bool:
    """Return whether the tests download a prerequisite themselves, from conda-forge or a Debian mirror."""
    downloaded = ("actionlint", "conda-forge", "debian-mirror", "hashicorp-vault", "kerberos", "windows-python")
    return name in downloaded or name.startswith(("openssl-", "python-"))


def require(*names: str) -> None:
    """Skip the current test unless all the named prerequisites are available."""
    if "KEYOPS_PYPI_ONLY" in os.environ:
        downloads = [name for name in names if is_downloaded(name)]
        assert not downloads, f"`make test` downloads only from PyPI: give this test the marker needs{tuple(downloads)}"
    reason = explain_missing(names)
    if reason is not None:
        import pytest  # tests/tools/needs runs without it

        pytest.skip(reason)


def is_everything_required() -> bool:
    """Return whether a skipped test or stage counts as a failure."""
    return "true" in (os.environ.get("CI"), os.environ.get("KEYOPS_TEST_ALL"))


def record_left_out(kind: str, name: str, reason: str) -> None:
    """Append a skipped ``test`` or ``stage`` to the file that KEYOPS_LEFT_OUT names, if that variable is set."""
    path = os.environ.get("KEYOPS_LEFT_OUT")
    if path:
        with open(path, "a", encoding="utf-8") as file:
            file.write(f"{kind}\t{name}\t{reason}\n")  # one short write, so that parallel stages do not mix


def summarize_left_out(records: Iterable[str]) -> str:
    """Return a report of the skipped tests and test stages, grouped by reason.

    Each record is a line with kind, name and reason, separated by tabs. A test that several stages skipped counts once.
    """
    stages: dict[str, list[str]] = defaultdict(list)
    test_counts: Counter[str] = Counter()
    for record in sorted(set(records)):
        kind, name, reason = record.split("\t")
        if kind == "stage":
            stages[reason].append(f"stage {name}")
        else:
            test_counts[reason] += 1

    lines = []
    for reason in sorted(stages.keys() | test_counts.keys()):
        left_out = stages[reason]
        if test_counts[reason]:
            left_out.append(f"{test_counts[reason]} test(s)")
        lines.append(f"Left out: {', '.join(left_out)}. {reason}")
    return "\n".join(lines) or "Nothing was left out."
