"""Finding out why a name does not work: doctor, trace, verify and the audit."""
