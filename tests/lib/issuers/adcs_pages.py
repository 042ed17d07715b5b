# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The pages of the stand-in for AD CS. They have the element IDs and the loose HTML of the real ones."""

from __future__ import annotations

import html

_WORDS = {
    "en": {
        "issued": "Certificate Issued",
        "pending": "Certificate Pending",
        "denied": "Certificate Request Denied",
        "error": "Error",
        "number": "Your Request Id is {}.",
        "reason": 'The disposition message is "{}".',
        "disposition": "Disposition:",
        "message": "Disposition message:",
    },
    "fr": {
        "issued": "Certificat émis",
        "pending": "Certificat en attente",
        "denied": "Demande de certificat refusée",
        "error": "Erreur",
        "number": "Votre requête porte le numéro&nbsp;{}.",
        "reason": "Le message de disposition est « {} ».",
        "disposition": "Disposition :",
        "message": "Message de disposition :",
    },
    "ja": {
        "issued": "証明書は発行されました",
        "pending": "保留中の証明書",
        "denied": "証明書の要求は拒否されました",
        "error": "エラー",
        "number": "要求 ID は{}です。",
        "reason": "処理メッセージは「{}」です。",
        "disposition": "処理:",
        "message": "処理メッセージ:",
    },
}
LANGUAGES = tuple(_WORDS)


def _frame(title: str, body: str) -> str:
    return (
        '<HTML><Head><Meta HTTP-Equiv="Content-Type" Content="text/html; charset=UTF-8"></Head>\r\n'
        '<Body><Table><TR><TD>Example Issuing CA 2<TD><A Href="/certsrv">Home</A></Table>\r\n'
        f"<P ID=locPageTitle> <B> {title} </B>\r\n{body}\r\n</Body></HTML>"
    )


def build_start(renewals: int) -> str:
    """Return a page that serves as the start page and as certcarc.asp."""
    return _frame("certsrv", f"<Script Language=JavaScript>\r\n\tvar nRenewals={renewals};\r\n</Script>")


def build_issued(language: str, number: int) -> str:
    links = [f'<A Href="certnew.{kind}?ReqID={number}&amp;Enc=b64">{kind}</A>' for kind in ("cer", "p7b")]
    return _frame(_WORDS[language]["issued"], "<P>" + "<BR>".join(links))


def build_pending(language: str, number: int) -> str:
    words = _WORDS[language]
    body = f"<P ID=locInfoReqID>\r\n{words['number'].format(number)}\r\n</P><P ID=locNote>10</P>"
    return _frame(words["pending"], body)


def build_denied(language: str, number: int, reason: str) -> str:
    words = _WORDS[language]
    text = f"{words['number'].format(number)} {words['reason'].format(html.escape(reason, quote=False))}"
    body = f"<P ID=locDenied> {words['denied']} </P>\r\n<P ID=locInfoReqIDandReason>\r\n{text}\r\n</P>"
    return _frame(words["denied"], body)


def build_error(language: str, disposition: int, message: str, status: str = "") -> str:
    words = _WORDS[language]
    body = (
        f"<DL><DD><DL>\r\n\t<DT ID=locDispLabel><Font Size=-1><B>{words['disposition']}</B></Font></DT><DD>\r\n"
        f"\t\t{disposition:X} <LocID ID=locDispSpacer>-</LocID> <LocID ID=locDispUnknown>(?)</LocID>\r\n\t</DD>\r\n"
        f"\t<DT ID=locDispMsgLabel><Font Size=-1><B>{words['message']}</B></Font></DT><DD>\r\n"
        f"\t\t{html.escape(message, quote=False)}\r\n\t</DD>\r\n"
        f"\t<DT ID=locLastStatLabel></DT><DD>{status}</DD>\r\n</DL></DD></DL>"
    )
    return _frame(words["error"], body)
