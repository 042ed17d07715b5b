# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate a CBOM with CycloneDX's own library, and check the references, which the schema does not."""

import json

from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator


class Cbom:
    """A document that passes the strict schema, and has no dangling or duplicate reference."""

    def __init__(self, text):
        error = JsonStrictValidator(SchemaVersion.V1_6).validate_str(text)
        assert error is None, str(error)[:2000]
        document = json.loads(text)
        self.components = document["components"]
        self.by_reference = {component["bom-ref"]: component for component in self.components}
        assert len(self.by_reference) == len(self.components)

        for component in self.components:
            properties = get_properties(component)
            assert "value" not in properties
            for name, value in properties.items():
                assert not name.endswith("Ref") or value in self.by_reference

        [composition] = document["compositions"]
        assert composition["assemblies"] == [document["metadata"]["component"]["bom-ref"]]
        self.is_complete = composition["aggregate"] == "complete"

    def find(self, location):
        """Return the properties of the only asset that has a location with this ending."""
        matches = []
        for component in self.components:
            if any(text.endswith(location) for text in list_locations(component)):
                matches.append(component)
        [match] = matches
        return get_properties(match)

    def resolve(self, reference):
        """Return the properties of the asset with this reference."""
        return get_properties(self.by_reference[reference])


def list_locations(component):
    return [occurrence["location"] for occurrence in component.get("evidence", {}).get("occurrences", [])]


def get_properties(component):
    """Return the properties that are specific to a component's type of asset."""
    [properties] = [value for name, value in component["cryptoProperties"].items() if name.endswith("Properties")]
    return properties
