"""The RecordWithdrawalWaiver controller."""
