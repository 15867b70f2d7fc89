"""Pure rules for Zones and RecordSets: acceptance, conflicts, and when a delegation may start or end."""
