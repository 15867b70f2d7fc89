"""How long the gateway waits. No duration depends on load."""

from typing import Final

TIMEOUT_S: Final = 30.0
"""How long an update may wait in the queue, and then for publication. A failed rollback or expiry is retried after it."""
BRIEF_WAIT_S: Final = 1.5
"""How long to wait for progress that an update can do without. Some clients time out after two seconds."""
PENDING_WAIT_S: Final = 10.0
"""How long an update waits for a pending Zone to be accepted."""
RETRY_S: Final = 1.0
"""The delay for work that no event triggers."""
