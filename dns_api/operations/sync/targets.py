"""Finding the Zone that each file and each RecordSet manifest of a directory belongs to."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields, replace
from functools import cached_property

from controllers.api.group import ZONES
from controllers.api.zone_class import parse_zone_class
from controllers.providers.hosted.config import BINDING as HOSTED
from controllers.providers.shared.source_zone import SourceZone, type_name
from dns_api.operations.change.builder import DEDICATED_ANNOTATION, ZoneImportError
from dns_api.operations.imports.apply import Destination, ImportOptions, find_destination, requested_apex
from dns_api.operations.imports.formats.sources import origin_from_file_name
from dns_api.operations.imports.importer import zone_domain
from dns_api.operations.input.values import parse_zone_key
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.identity import has_role
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import SharedZone, StoredZone, parse_required
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import is_refused, record_namespace, require_writable
from dns_api.operations.sync.directory import ZONE_LINE, ZoneFile
from dns_api.operations.sync.objects import ObjectPlan
from dns_api.operations.sync.state import Target
from dns_api.operations.zones.lifecycle import ZoneRequest
from lib.base.spelling import is_one_edit_away
from lib.kube.documents import Document
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey


@dataclass
class Declaration:
    """All that a directory declares for the records of one namespace in one zone."""

    destination: Destination
    namespace: str
    files: list[ZoneFile] = field(default_factory=list)
    manifests: list[Document] = field(default_factory=list)

    @property
    def zone(self) -> StoredZone:
        return self.destination.zone

    @property
    def target(self) -> Target:
        return Target(self.zone.key, self.namespace)

    def locate(self, name: str, kind: str) -> str:
        """Return where a record set is declared."""
        place = self.find_place(name, kind)
        if isinstance(place, Document):
            return place.location
        return place.locate(name, kind) if place else "the directory"

    def find_place(self, name: str, kind: str) -> ZoneFile | Document | None:
        return self._places.get((name, kind)) or self._places.get((name, "")) or next(iter(self.files), None)

    @cached_property
    def _places(self) -> Mapping[tuple[str, str], ZoneFile | Document]:
        """The file of each name and type. The empty type stands for any, because a provider can store another one."""
        sets = [(name, kind, file) for file in self.files for name, kind, _ in list_sets(file.source)]
        specs = ((each.content["spec"], each) for each in self.manifests)
        places: dict[tuple[str, str], ZoneFile | Document] = {(name, ""): file for name, _, file in sets}
        places |= {(name, kind): file for name, kind, file in sets}
        return places | {(spec["name"], spec["type"]): document for spec, document in specs}


def list_sets(source: SourceZone) -> Iterator[tuple[str, str, bool]]:
    """Yield the name and the type of each record set of a source, and whether it is disabled."""
    yield from ((source.relative(each.owner), type_name(each.rdtype), False) for each in source.rrsets)
    yield from ((source.relative(each.owner), each.type, False) for each in source.aliases)
    yield from ((source.relative(each.owner), each.type, False) for each in source.routed)
    yield from ((each.name, each.type, False) for each in source.skipped)
    if source.disabled:
        yield from ((name, kind, True) for name, kind, _ in list_sets(source.disabled))


def join_sources(sources: Sequence[SourceZone], domain: str) -> SourceZone:
    """Return one source with the records of several files, no two of which have the same record set."""
    joined = SourceZone.for_domain(domain, next((each.provider for each in sources if each.provider), None))
    for source in sources:
        for name in (each.name for each in fields(SourceZone)):
            known, more = getattr(joined, name), getattr(source, name)
            if isinstance(known, list):
                known += more
            elif isinstance(known, dict | set | frozenset):
                setattr(joined, name, known | more)
    if disabled := [each.disabled for each in sources if each.disabled]:
        joined.disabled = join_sources(disabled, domain)
    return joined


def find_duplicates(declarations: Sequence[Declaration]) -> Iterator[str]:
    """Yield an error for each record set that two files define for the same Zone."""
    first: dict[tuple[ObjectKey, str, str, bool], ZoneFile | Document] = {}

    def describe(zone: StoredZone, name: str, kind: str, places: Sequence[object]) -> str:
        return f"{name} {kind} of {zone.domain} is defined in {' and in '.join(map(str, places))}; keep it in one file"

    for declaration in declarations:
        zone = declaration.zone
        found: list[tuple[ZoneFile | Document, tuple[str, str, bool]]] = []
        for file in declaration.files:
            found += ((file, each) for each in dict.fromkeys(list_sets(file.source)))
            yield from (describe(zone, *each) for each in file.list_split_sets())
        for document in declaration.manifests:
            spec = document.content["spec"]
            found.append((document, (spec["name"], spec["type"], bool(spec.get("disabled")))))
        for place, (name, kind, is_disabled) in found:
            other = first.setdefault((zone.key, name, kind, is_disabled), place)
            if other is not place:
                lines = [
                    each.locate(name, kind) if isinstance(each, ZoneFile) else each.location for each in (other, place)
                ]
                yield describe(zone, name, kind, lines)


def _is_borrowed(destination: Destination) -> bool:
    """A token would get the class of another zone, and the owner a new one. A plan must not depend on who makes it."""
    zone_class = destination.zone_class
    generated_for = zone_class.meta.annotations.get(DEDICATED_ANNOTATION) if zone_class else None
    return generated_for not in (None, destination.zone.domain)


class TargetFinder:
    """Sorts files and manifests into `declarations`. `selected` is the namespace that the user has named, if any."""

    def __init__(self, reader: Reader, objects: ObjectPlan, selected: str | None, *, is_dry_run: bool) -> None:
        self._is_dry_run = is_dry_run
        self._reader, self._objects, self._selected = reader, objects, selected
        self._declared = {key: parse_required(StoredZone.parse, each) for key, each in objects.zones.items()}
        self._stored: dict[ObjectKey, StoredZone] = {}
        self.declarations: dict[Target, Declaration] = {}
        self.errors: list[str] = []

    async def add_all(self, files: Sequence[ZoneFile]) -> None:
        """Raises KubeError."""
        with suppress(Forbidden):
            stored = await self._reader.list_zones(with_domain({each.domain for each in files})) if files else ()
            self._stored = {each.key: each for each in stored}
        # A file with an SOA record can create the Zone that the other files of its domain need.
        for file in sorted(files, key=lambda each: each.source.is_fragment):
            try:
                (await self._place_file(file)).files.append(file)
            except (CommandError, ZoneImportError) as error:
                self.errors.append(f"{file.path}: {error.plain if isinstance(error, CommandError) else error}")
        for document in self._objects.record_sets:
            key, namespace = ObjectKey(*zone_ref_key(document.content)), document.content["metadata"]["namespace"]
            try:
                zone = await self._find_or_assume(key, None, document.content["spec"]["provider"])
                if zone is None:
                    raise CommandError(f"Zone {key} does not exist", "declare it in the directory, or create it")
                (await self.declare(zone, namespace)).manifests.append(document)
            except CommandError as error:
                self.errors.append(f"{document.location}: {error.plain}")
        for zone in self._declared.values():
            if zone.spec.secondary is None and not zone.spec.catalog and not zone.deleting:
                await self.declare(zone, zone.key.namespace)

    @property
    def zone_keys(self) -> set[ObjectKey]:
        """The Zones that have a file in the directory."""
        return {*self._declared, *(each.zone for each in self.declarations)}

    async def find_zone(self, key: ObjectKey) -> StoredZone | None:
        """Return a declared or stored Zone. Raises KubeError, or CommandError if the user cannot find out."""
        if known := self._list_known().get(key):
            return known
        try:
            self._stored[key] = await self._reader.read_zone(key)
        except NotFound:
            return None
        except Forbidden as error:
            raise CommandError(f"you cannot use Zone {key}", "check its name, or ask its owner for a grant") from error
        return self._stored[key]

    async def _find_or_assume(self, key: ObjectKey, domain: str | None, provider: Manifest) -> StoredZone | None:
        """Like `find_zone`, but let a plan take the word of the files for what it cannot find out.

        On Kubernetes, a team learns the domain and the provider of a shared Zone only by trying a write. With the role
        view, it knows the provider of its existing RecordSets at most, and `Reader` takes the Zone's name for the domain.
        """
        try:
            zone = await self.find_zone(key)
        except CommandError:
            if not self._is_dry_run or await has_role(self._reader.client):
                raise
            zone = SharedZone.from_hint(key, {"domainName": key.name, "provider": provider})
        if zone and not zone.is_readable and self._is_dry_run and zone.domain == key.name:
            zone = SharedZone.from_hint(key, zone.manifest["spec"] | {"domainName": domain or key.name})
            self._stored[key] = self._reader.partial_zones[key] = zone
        return zone

    async def declare(self, zone: StoredZone, namespace: str) -> Declaration:
        """Return the declaration for a target, which starts empty. Raises CommandError if the Zone takes no records."""
        target = Target(zone.key, namespace)
        if target not in self.declarations:
            if zone.deleting:
                raise CommandError(f"Zone {zone.key} is being deleted", "sync again when it is gone")
            require_writable(zone)
            declared_class = self._objects.classes.get(zone.class_key) if zone.is_readable else None
            zone_class = (
                parse_zone_class(declared_class) if declared_class else await read_zone_class(self._reader.client, zone)
            )
            self.declarations[target] = Declaration(Destination(zone, zone_class), namespace)
        return self.declarations[target]

    def _list_known(self) -> dict[ObjectKey, StoredZone]:
        return self._stored | self._declared

    async def _place_file(self, file: ZoneFile) -> Declaration:
        named = parse_zone_key(file.zone_name) if file.zone_name else None
        zone = await self._find_or_assume(named, file.domain, HOSTED.provider.dump()) if named else self._choose(file)
        if zone is None:
            return await self._create(file, named)
        if zone.domain != file.domain:
            raise CommandError(f"the file is for {file.domain}, but Zone {zone.key} is for {zone.domain}")
        if zone.key in self._declared:
            return await self.declare(zone, zone.key.namespace)
        return await self.declare(zone, record_namespace(self._selected, self._reader.namespace, zone))

    def _choose(self, file: ZoneFile) -> StoredZone | None:
        """Return the only Zone of a file's domain. Those of the directory and of its namespace come before others."""
        zones = [each for each in self._list_known().values() if each.domain == file.domain]
        if file.zone_name:
            named = [each for each in zones if each.key.name == file.zone_name]
            zones = named or (zones if file.zone_name == file.domain else [])
        own = [each for each in zones if each.key in self._declared or each.key.namespace == self._reader.namespace]
        # Another tenant must not be able to attract records by declaring a Zone that is refused.
        zones = own or [each for each in zones if not is_refused(each)]
        if len(zones) > 1:
            names = " or ".join(f"`{ZONE_LINE} {each.key}`" for each in zones)
            raise CommandError(f"{file.domain} has several views", f"name one in a comment line of the file: {names}")
        return zones[0] if zones else None

    async def _create(self, file: ZoneFile, named: ObjectKey | None) -> Declaration:
        if file.source.is_fragment:
            problem = (
                f"the file has no SOA record, and you can see no {ZONES.kind} {file.zone_name or f'for {file.domain}'}"
            )
            fix = f"name another team's Zone in the line `; {ZONE_LINE} NAMESPACE/NAME`, or declare the Zone in a manifest"
            raise CommandError(problem, fix)
        if file.zone_name and any(each.domain == file.domain for each in self._list_known().values()):
            raise CommandError(
                f"Zone {file.zone_name} does not exist", "correct that name, or declare the new view in a manifest"
            )
        in_name = origin_from_file_name(file.path.name)
        if in_name and in_name != file.domain and is_one_edit_away(in_name, file.domain):
            problem = f"the file is for {file.domain}, which has no Zone, but is named after {in_name}"
            raise CommandError(problem, "correct the domain, or rename the file")
        namespace = named.namespace if named else self._reader.namespace
        request = ZoneRequest(zone_domain(file.source), namespace, name=named.name if named else file.zone_name or None)
        request = replace(request, apex=requested_apex(file.source, request))
        try:
            destination = await find_destination(self._reader.client, request, ImportOptions())
            if _is_borrowed(destination):
                request = replace(request, with_class=True)
                destination = await find_destination(self._reader.client, request, ImportOptions())
        except CommandError as error:
            raise CommandError(error.plain, "a manifest of the Zone can name its class") from error
        self._declared[destination.zone.key] = destination.zone
        declaration = Declaration(destination, namespace)
        self.declarations[declaration.target] = declaration
        return declaration
