# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=bash
# What the scenarios have in common.
step() { echo "scenario: $* (at $SECONDS s)"; }
fail() {
    echo "scenario: FAILED: $*"
    exit 1
}
# expect DESCRIPTION ACTUAL EXPECTED
expect() { [ "$2" = "$3" ] || fail "$1 is '$2', not '$3'"; }
read_property() { systemctl show --value --property "$2" "$1"; }
