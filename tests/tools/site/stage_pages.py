# SPDX-License-Identifier: GPL-3.0-or-later
"""Adapt the Markdown pages in a copy of the repository to Sphinx.

README.md becomes the landing page and gets the navigation, whose groups of reference pages are those of docs/README.md.
A link to a directory leads to its README.md, which is generated if there is none. Links to other files become
downloads, which MyST handles by itself.
"""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path

#: A code block, which stays as it is, or the path of a relative link.
_LINK = re.compile(r"```.*?```|(?<=\]\()(?P<path>[^)\s#:]+)(?=[)#])", re.DOTALL)
#: What antsibull-docs writes while galaxy.yml has no repository URL.
_EMPTY_LINKS = re.compile(
    r'(Collection links\n~+\n\n)?\.\. ansible-links::\n\n  - title: "Repository \(Sources\)"\n    url: ""\n.*\n'
)


def index_page(directory: Path) -> Path:
    page = directory / "README.md"
    if not page.exists():
        title = "Design decisions" if directory.name == "adr" else directory.name
        files = sorted(path.name for path in directory.iterdir() if path.is_file())
        links = (f"- [{'' if name.endswith('.md') else name}]({name})\n" for name in files)
        page.write_text(f"# {title}\n\n{''.join(links)}")
    return page


def relink(page: Path, root: Path) -> str:
    def replace(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        target = (page.parent / match["path"]).resolve()
        if target.is_dir():
            target = index_page(target)
        return os.path.relpath(root / "index.md" if target == root / "README.md" else target, page.parent)

    return _LINK.sub(replace, page.read_text())


def link_plugins(root: Path) -> None:
    """Link each name in the list of plugins to its generated page, and give that page's title a proper dash."""
    listing = root / "docs" / "reference" / "playbooks.md"
    playbooks, heading, text = listing.read_text().partition("\n## Roles\n")  # some playbooks have a lookup's name
    for kind in ("module", "filter", "test", "lookup", "callback", "role"):
        for page in (root / "collection").glob(f"*_{kind}.rst"):
            page.write_text(page.read_text().replace(f" {kind} -- ", f" {kind} \N{EN DASH} ", 1))
            if kind != "role":  # the list links to the README of a role
                name = page.stem.removesuffix(f"_{kind}")
                text = text.replace(f"\n| `{name}` |", f"\n| [`{name}`](../../collection/{page.name}) |")
    listing.write_text(playbooks + heading + text)


def adapt_generated_pages(root: Path) -> None:
    """Remove the empty link to the repository, and link each role to the example in its README."""
    for page in (root / "collection").glob("*.rst"):
        text = _EMPTY_LINKS.sub("", page.read_text())
        if page.stem.endswith("_role"):
            link = f":doc:`README </roles/{page.stem.removesuffix('_role')}/README>`"
            text = text.replace(".. contents::", f"The role's {link} has an example.\n\n.. contents::", 1)
        page.write_text(text)


def render_navigation(index: str) -> str:
    """Return the sidebar, with one section for each group of reference pages in the text of docs/README.md."""
    reference = index.split("\n## Reference\n")[1].split("\n## ")[0]
    sections = []
    for group in reference.split("\n| **")[1:]:
        title, rows = group.split("**", 1)
        pages = [f"docs/{page}" for page in re.findall(r"\]\((reference/[\w-]+)\.md\)", rows)]
        if "docs/reference/playbooks" in pages:
            pages.append("Options and variables <collection/index>")
        sections.append("\n".join(["```{toctree}", f':caption: "Reference: {title}"', ":hidden:", "", *pages, "```"]))
    template = Path(__file__).with_name("navigation.md.in").read_text()
    return template.replace("@REFERENCE@", "\n\n".join(sections))


def append(page: Path, text: str) -> None:
    page.write_text(page.read_text() + text)


def main(root: Path) -> None:
    for page in sorted(root.rglob("*.md")):
        page.write_text(relink(page, root))
    link_plugins(root)
    adapt_generated_pages(root)
    append(index_page(root / "docs" / "adr"), "\n```{toctree}\n:hidden:\n:glob:\n\n*\n```\n")
    append(root / "README.md", render_navigation((root / "docs" / "README.md").read_text()))
    (root / "README.md").rename(root / "index.md")
    # These are reached by links only.
    for page in root.rglob("README.md"):
        if page.parent not in (root / "docs", root / "docs" / "adr"):
            page.write_text(f"---\norphan: true\n---\n{page.read_text()}")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
