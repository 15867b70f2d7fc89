"""The queue of writes that wait for a batch."""

import asyncio

from lib.kube.batch import BatchedResponse, BatchedWrite, BatchQueue


def test_queue_closes_on_a_later_event_loop_that_has_sent_nothing():
    response = BatchedResponse(200, [], b"{}")

    async def post(_):
        return response.encode()

    queue = BatchQueue(post)

    async def use(count):
        responses = [await queue.send(BatchedWrite("POST", "/x", {}, "", b"{}")) for _ in range(count)]
        await queue.close()
        return responses

    assert [asyncio.run(use(count)) for count in (1, 0, 1)] == [[response], [], [response]]
