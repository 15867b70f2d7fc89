"""The one way to change DNS: propose, review, apply and wait."""
