"""Read-only preview of the changes that manifests would make."""
