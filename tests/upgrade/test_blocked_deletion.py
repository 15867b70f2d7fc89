"""A deletion that the latest release has blocked stays blocked after the upgrade, and can then be taken back."""

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES
from lib.kube.config import connect
from tests.product.change_guard import guarded, until_blocked, until_unblocked
from tests.product.claim import ZONE_CLASS, claim
from tests.product.harness import Harness
from tests.product.product import ENTRY, Product
from tests.upgrade.previous import UNTAGGED_RELEASES, extract_previous_version

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

HOSTS = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(1, 13)]


async def test_blocked_deletion_becomes_a_held_one(tmp_path):
    product = Product(tmp_path)
    product.entry = extract_previous_version(tmp_path / "previous", UNTAGGED_RELEASES[-1]).entry
    try:
        product.start()
        async with connect(product.kubeconfig) as client:
            harness = Harness(client, product.dns, "default", "blocked.test")
            await harness.set_up(*HOSTS)
            await harness.apply(guarded(maxPercent=30))
            await harness.until_condition(ZONE_CLASSES, ZONE_CLASS, "Accepted", "True", "Accepted")
            for each in HOSTS:
                await harness.delete(RECORD_SETS, each.name)
            confirmation = await until_blocked(harness, "12 of 12")

            product.stop()
            product.entry = ENTRY
            product.start()

            for each in HOSTS:
                await harness.until_deleted(RECORD_SETS, each.name)
            assert await until_blocked(harness, "12 of 12") == confirmation
            harness.assert_answered(HOSTS)
            for each in HOSTS:
                await harness.publish(each)
            await until_unblocked(harness)
            harness.assert_answered(HOSTS)
            assert product.logged_errors() == ""
    finally:
        product.stop()
