# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The encodings in which people save the list of people and the list of an import."""

UNICODE = ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")
NAMES_IN_CODE_PAGES = (
    ("cp1250", "Łukasz"),
    ("cp1250", "PÓŁTORAK"),  # these bytes are also valid UTF-8
    ("cp1252", "Søren"),
    ("cp1252", "Ærø"),
    ("cp850", "Søren"),
    ("cp850", "Ærø"),
    ("mac_roman", "Søren"),
    ("mac_roman", "Ærø"),
)
