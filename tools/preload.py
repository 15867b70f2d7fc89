"""Imported by the fork server of tools/fork.py, so that its children inherit warm caches."""

from controllers.manifests import manifests
from dns_api.standalone.fields.merge_schema import derive_merge_schema
from dns_api.standalone.schema.structural import StructuralSchema

# Generating and compiling the CRD schemas is more than half of the work that `dns-api up` does at startup.
for manifest in manifests():
    if manifest["kind"] == "CustomResourceDefinition":
        for version in manifest["spec"]["versions"]:
            derive_merge_schema(StructuralSchema.parse(version["schema"]["openAPIV3Schema"]))
