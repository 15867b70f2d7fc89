"""The prediction of a change's effects, which all commands share. Start with `predictor`."""
