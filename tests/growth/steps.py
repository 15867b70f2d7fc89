"""Counting the steps of a request, including those that a built-in operation hides.

`item in items` and `items.count(item)` are at most one call to a profiler, however long the list is. The functions of
the product are therefore recompiled to report the length of whatever they loop over, search, copy or slice.
The work inside a regular expression or a native parser is not counted.
"""

import ast
import builtins
import inspect
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import cache, cached_property
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any, Final

import pytest

ON_ONE_WORKER: Final = pytest.mark.xdist_group("growth")
"""The marker for modules that count steps. Each process that does so first spends seconds on recompiling the product."""

type Send = Callable[[int], Awaitable[int]]
"""Sends a request of the given size, and returns the length of the response."""

_PACKAGES: Final = (
    *("dns_api.standalone", "dns_api.operations", "dns_api.cli.console", "controllers", "lib.zonemodel", "dns.name"),
    *(f"lib.base.{name}" for name in ("field", "model", "overlay", "spelling", "untrusted")),
)
_SCANNING_FUNCTIONS: Final = {"dict", "enumerate", "frozenset", "list", "map", "set", "sorted", "sum", "tuple", "zip"}
_SCANNING_METHODS: Final = {"copy", "count", "index", "items", "values"}
_RESPONSE_BYTES_PER_STEP: Final = 16


class _Instrument(ast.NodeTransformer):
    def visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, ast.arguments):
            return node
        match self.generic_visit(node):
            case ast.For() | ast.comprehension() as loop:
                loop.iter = _report("_scan", loop.iter)
            case ast.FunctionDef(body=body) | ast.AsyncFunctionDef(body=body) | ast.While(body=body):
                one_item = ast.copy_location(ast.Constant((None,)), node)  # type: ignore[arg-type]
                body.insert(0, ast.copy_location(ast.Expr(_report("_scan", one_item)), node))
            case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=searched):
                searched[0] = _report("_search", searched[0])
            case ast.Call(func=ast.Attribute() as method) if method.attr in _SCANNING_METHODS:
                method.value = _report("_scan", method.value)
            case ast.Call(func=ast.Name(id=name), args=args) if name in _SCANNING_FUNCTIONS:
                args[:] = [each if isinstance(each, ast.Starred) else _report("_scan", each) for each in args]
            case ast.Subscript(slice=ast.Slice(), ctx=ast.Load()) | ast.BinOp() | ast.Dict() as built:
                return _report("_scan", built)
            case ast.Call(func=ast.Attribute(attr="split" | "splitlines")) as split:
                return _report("_scan", split)
            case ast.Starred(ctx=ast.Load()) as unpacked:
                unpacked.value = _report("_scan", unpacked.value)
        return node


def _report(hook: str, value: ast.expr) -> ast.expr:
    function = ast.copy_location(ast.Name(f"{hook}_steps", ast.Load()), value)
    return ast.copy_location(ast.Call(function, [value], []), value)


@cache
def _recompile(filename: str) -> dict[tuple[str, int], CodeType]:
    pending = [compile(_Instrument().visit(ast.parse(Path(filename).read_bytes())), filename, "exec")]  # type: ignore[call-overload]
    for code in pending:
        pending += [each for each in code.co_consts if isinstance(each, CodeType)]
    return {(code.co_qualname, code.co_firstlineno): code for code in pending}


def _find_functions(scope: ModuleType | type, module: ModuleType) -> Iterator[FunctionType]:
    """Yield the functions and methods that a module defines. Their code contains that of their inner functions."""
    for member in list(vars(scope).values()):
        if isinstance(member, type):
            if scope is module and member.__module__ == module.__name__:
                yield from _find_functions(member, module)
            continue
        function = _unwrap(member)
        if type(function) is FunctionType and function.__code__.co_filename == module.__file__:
            yield function


def _unwrap(member: Any) -> Any:
    if isinstance(member, property):
        return member.fget
    if isinstance(member, cached_property):
        return member.func
    return inspect.unwrap(member) if inspect.isroutine(member) else member


class StepCounter:
    """Counts the calls of instrumented functions, and the items that they visit."""

    def __init__(self) -> None:
        self._items = 0

    @contextmanager
    def instrument(self, packages: tuple[str, ...] = _PACKAGES) -> Iterator[StepCounter]:
        """Replace the code of the functions that these packages have defined so far."""
        modules = [module for name, module in list(sys.modules.items()) if name.startswith(packages)]
        originals = {each: each.__code__ for module in modules for each in _find_functions(module, module)}
        # The hooks stay, because a task or closure that starts here can outlive the test.
        vars(builtins).update(_scan_steps=self._scan, _search_steps=self._search)
        try:
            for function, code in originals.items():
                function.__code__ = _recompile(code.co_filename).get((code.co_qualname, code.co_firstlineno), code)
            yield self
        finally:
            for function, code in originals.items():
                function.__code__ = code

    async def is_superlinear(self, send: Send) -> bool:
        """Return whether the cost of one more item keeps rising. It can rise once, as where a cache overflows."""
        for size in (16, 80, 160):
            if not await self._accelerates(send, size):
                return False
        return True

    async def _accelerates(self, send: Send, size: int) -> bool:
        small, medium, large = [await self._count(send, size * factor) for factor in (1, 2, 4)]
        # This is zero for a linear cost. Comparing all pairs of items makes it three times the square of the size.
        excess = (large - medium) - 2 * max(medium - small, 0)
        return excess > size**2

    async def _count(self, send: Send, size: int) -> int:
        self._items = 0
        response_bytes = await send(size)
        return self._items + response_bytes // _RESPONSE_BYTES_PER_STEP

    def _scan(self, value: Any) -> Any:
        if type(value) in (list, tuple, dict, set, frozenset):
            self._items += len(value)
        return value

    def _search(self, value: Any) -> Any:
        if type(value) in (list, tuple):
            self._items += len(value)
        return value
