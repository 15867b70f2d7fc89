"""The page that explains how a name resolves."""

from dns_api.cli.console.server import Page, Request
from dns_api.operations.diagnose.trace.run import TraceRequest, trace_name
from dns_api.operations.input.values import InputError


async def trace(request: Request) -> Page:
    cluster, text = request.cluster, request.field("name")
    if not text:
        return Page("trace")
    wanted = TraceRequest(text, request.field("type"), system_namespace=cluster.system_namespace)
    try:
        return Page("trace", trace=await trace_name(cluster, wanted, read_records=cluster.peek_records))
    except InputError as error:
        return Page("trace", 422, errors={error.field: error.plain})
