"""Server-side apply and field ownership tracking (metadata.managedFields)."""
