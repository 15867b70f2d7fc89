"""The steps that commands and the console take to change DNS: propose, review, apply, and wait for the effect."""
