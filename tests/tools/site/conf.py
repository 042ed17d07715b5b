# SPDX-License-Identifier: GPL-3.0-or-later
"""Sphinx configuration of the documentation site."""

from __future__ import annotations

import re
from pathlib import Path

import yaml
from docutils import nodes
from pygments.lexers.special import TextLexer
from sphinx import addnodes
from sphinx.application import Sphinx
from sphinx.environment import BuildEnvironment

project = "keyops.lifecycle"
version = release = yaml.safe_load((Path(__file__).parents[3] / "galaxy.yml").read_text())["version"]

extensions = ["myst_parser", "sphinx_antsibull_ext", "sphinx_rtd_theme"]
exclude_patterns = [".*", "tests/reader"]
nitpicky = True
smartquotes = False
highlight_language = "none"
myst_heading_anchors = 6

html_theme = "sphinx_rtd_theme"
html_theme_options = {"navigation_depth": 2, "prev_next_buttons_location": None}
html_static_path = ["site.css"]
html_css_files = ["site.css"]
html_copy_source = html_show_copyright = html_show_sphinx = html_use_index = False

_ANSIBLE = "https://docs.ansible.com/projects/ansible/latest"
_LABELS = {
    "action_plugins": "plugins/action.html",
    "ansible_configuration_settings": "reference_appendices/config.html",
    "callback_plugins": "plugins/callback.html",
    "common_return_values": "reference_appendices/common_return_values.html",
}
_BUILTIN = re.compile(r"ansible_collections\.ansible\.builtin\.(\w+)")


def link_to_ansible(
    _app: Sphinx, _env: BuildEnvironment, node: addnodes.pending_xref, text: nodes.Element
) -> nodes.reference | None:
    """Resolve references to Ansible's own manual without fetching its inventory. Any other stays a warning."""
    if page := _LABELS.get(node["reftarget"]):
        return nodes.reference("", "", text, refuri=f"{_ANSIBLE}/{page}")
    if node["reftype"] == "envvar" and node["reftarget"].startswith("ANSIBLE_"):
        anchor = f"envvar-{node['reftarget']}"
        return nodes.reference("", "", text, refuri=f"{_ANSIBLE}/reference_appendices/config.html#{anchor}")
    if plugin := _BUILTIN.fullmatch(node["reftarget"]):
        return nodes.reference("", "", text, refuri=f"{_ANSIBLE}/collections/ansible/builtin/{plugin[1]}.html")
    return None


def drop_repeated_entries(_app: Sphinx, tree: nodes.document) -> None:
    """List a page only in the first section of the navigation that matches it, so that later globs take the rest."""
    seen: set[str] = set()
    for section in tree.findall(addnodes.toctree):
        section["entries"] = [(title, page) for title, page in section["entries"] if page not in seen]
        section["includefiles"] = [page for page in section["includefiles"] if page not in seen]
        seen.update(section["includefiles"])


def setup(app: Sphinx) -> None:
    app.add_lexer("hcl", TextLexer)  # Pygments knows only Terraform's blocks, not those of a vault server
    app.connect("missing-reference", link_to_ansible)
    app.connect("doctree-read", drop_repeated_entries, priority=400)  # before Sphinx collects the navigation
