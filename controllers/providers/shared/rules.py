"""CEL rules that the contracts of several providers share."""

from typing import Final

from controllers.api.provider import ValidationRule
from controllers.providers.shared.api import RECORD_DELETION_ERROR

RECORD_DELETION_RULE: Final = ValidationRule(
    rule="!has(self.spec.parameters) || self.spec.parameters.?recordDeletionPolicy.orValue('') != 'Retain'"
    " || self.spec.parameters.?zoneDeletionPolicy.orValue('') != 'Delete'",
    message=RECORD_DELETION_ERROR,
)
"""The admission rule that rejects `recordDeletionPolicy: Retain` together with `zoneDeletionPolicy: Delete`.

Deleting the zone at the provider would also delete the records that were meant to be retained.
"""
