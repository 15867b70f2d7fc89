"""The core ZoneUnit controller: composes claims into ZoneUnits and projects provider status onto claims."""
