# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The members that are read from an ACME server's JSON objects. Any may be missing, or have any type."""

from __future__ import annotations

from typing import TypedDict


class Directory(TypedDict, total=False):
    """The URLs of a server's operations (RFC 8555 section 7.1.1)."""

    newNonce: object
    newAccount: object
    newOrder: object
    revokeCert: object
    renewalInfo: object
    meta: object


class Metadata(TypedDict, total=False):
    """The member ``meta`` of the directory."""

    termsOfService: object
    externalAccountRequired: object
    profiles: object


class Problem(TypedDict, total=False):
    """An error (RFC 8555 section 6.7)."""

    type: object
    detail: object
    instance: object
    subproblems: object


class AcmeOrder(TypedDict, total=False):
    """A request for a certificate (RFC 8555 section 7.1.3)."""

    status: object
    authorizations: object
    finalize: object
    certificate: object
    error: object


class Authorization(TypedDict, total=False):
    """An account's permission for one name (RFC 8555 section 7.1.4)."""

    status: object
    identifier: object
    challenges: object


class Identifier(TypedDict, total=False):
    """The DNS name or IP address of an authorization."""

    type: object
    value: object


class OfferedChallenge(TypedDict, total=False):
    """One way to prove control of a name (RFC 8555 section 8)."""

    type: object
    url: object
    status: object
    token: object
    error: object


class RenewalInfo(TypedDict, total=False):
    """The renewal information for a certificate (RFC 9773 section 4.2)."""

    suggestedWindow: object
    explanationURL: object


class RenewalWindow(TypedDict, total=False):
    """The period in which the CA suggests a renewal."""

    start: object
    end: object
