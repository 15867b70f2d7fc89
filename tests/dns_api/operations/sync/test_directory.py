"""Which files of a directory a sync reads, skips and refuses."""

import pytest

from dns_api.operations.output.errors import CommandError
from dns_api.operations.sync.directory import read_directory
from dns_api.operations.sync.targets import list_sets

WHOLE = "$ORIGIN a.test.\n$TTL 60\n@ SOA ns1 admin 1 2 3 4 5\nwww A 192.0.2.1\n"
LINES = "$ORIGIN a.test.\nwww A 192.0.2.1\n"
OCTODNS = "www:\n  type: A\n  value: 192.0.2.1\n"
CONFIGURATION = """providers:
  files: {class: octodns.provider.yaml.YamlProvider, directory: ./zones, default_ttl: 77}
zones:
  a.test.: {sources: [files], targets: []}
"""


def read(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return read_directory(folder)


def names_in(directory):
    return [
        (each.domain, name) for each in directory.zone_files for name, kind, _ in list_sets(each.source) if kind == "A"
    ]


@pytest.mark.parametrize(
    "files",
    [
        {"deep/er/main": WHOLE},
        {"b.test.zone": WHOLE},
        {"team.txt": LINES},
        {"db.a.test": "www A 192.0.2.1\n"},
        {"names": "; dns-api-zone: platform/a.test\nwww A 192.0.2.1\n"},
        {"windows": WHOLE.replace("\n", "\r\n").encode("utf-16")},
        {"marked": "\ufeff" + LINES.replace("\n", "\r\n")},
        {"a.test.yaml": OCTODNS},
        {"a.test./www.yaml": OCTODNS},
        {"records.yml": f"# dns-api-zone: a.test\n{OCTODNS}"},
        {"main": WHOLE.replace("www A 192.0.2.1", "$INCLUDE parts/web"), "parts/web": LINES},
        {"config.yaml": CONFIGURATION, "zones/a.test.yaml": OCTODNS},
    ],
    ids=str,
)
def test_file_belongs_to_its_domain_and_is_read_once(tmp_path, files):
    directory = read(tmp_path, files)
    assert (directory.errors, names_in(directory)) == ([], [("a.test", "www")])


def test_domain_can_end_like_a_document(tmp_path):
    assert names_in(read(tmp_path, {"a.md": WHOLE.replace("a.test", "a.md")})) == [("a.md", "www")]


def test_octodns_records_get_the_default_ttl_of_their_configuration_or_of_octodns(tmp_path):
    directory = read(tmp_path, {"config.yaml": CONFIGURATION, "zones/a.test.yaml": OCTODNS, "b.test.yaml": OCTODNS})
    assert [(each.source.rrsets[0].ttl_s, each.source.assumptions) for each in directory.zone_files] == [
        (77, []),
        (3600, []),
    ]


def test_other_files_are_skipped(tmp_path):
    others = {
        "README.md": f"```\n{WHOLE}```\n",
        "main.orig": WHOLE,
        ".github/old": WHOLE,
        "CODEOWNERS": "* @platform\n",
        "notes.txt": "Ask the platform team before you add a record.\n",
        "logo.png": b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\xff\xfe",
        "mkdocs.yml": "site_name: DNS\nnav: [index.md]\n",
        "docker-compose.prod.yaml": "services:\n  web: {image: nginx}\n",
        "renovate.json": '{"extends": ["config:base"]}',
        "kustomization.yaml": "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n",
        "empty": "",
    }
    (tmp_path / "loop").symlink_to(tmp_path)
    (tmp_path / "link").symlink_to("main")
    directory = read(tmp_path, {"main": WHOLE, **others})
    assert (directory.errors, names_in(directory), directory.documents) == ([], [("a.test", "www")], [])


@pytest.mark.parametrize(
    ("files", "problem"),
    [
        ({"records.txt": "www A 192.0.2.1\n"}, "names no domain"),
        ({"records.yaml": OCTODNS}, "names no domain"),
        ({"a.test.zone": ""}, "has no records"),
        ({"a.test": ""}, "has no records"),
        ({"a.test.yaml": ""}, "is empty"),
        ({"a.test.yaml": "www:\n  type: A\n value: 192.0.2.1\n"}, "a.test.yaml"),
        ({"a.test.yaml": "www:\n  typ: A\n  value: 192.0.2.1\n"}, "a.test.yaml"),
        ({"names": f"; dns-api-zone: one\n; dns-api-zone: two\n{LINES}"}, "must name one Zone"),
        ({"www.yaml": "apiVersion: dns.appthrust.io/v1alpha1\nmetadata: {name: www}\n"}, "kind"),
        ({"www.yaml": "apiVersoin: dns.appthrust.io/v1alpha1\nkind: RecordSet\nmetadata: {name: www}\n"}, "apiVersion"),
        ({"main": f"{WHOLE}$INCLUDE /etc/hostname\n"}, "outside the directory"),
    ],
    ids=str,
)
def test_file_that_may_have_records_is_never_skipped(tmp_path, files, problem):
    (error,) = read(tmp_path, files).errors
    assert problem in error


def test_link_to_a_place_outside_is_not_followed(tmp_path):
    (tmp_path / "secret").write_text(WHOLE)
    (folder := tmp_path / "dns").mkdir()
    (folder / "www.yaml").symlink_to(tmp_path / "secret")
    assert "outside the directory" in read_directory(folder).errors[0]
    (folder / "more").symlink_to(tmp_path.parent)
    with pytest.raises(CommandError, match="outside the directory"):
        read_directory(folder)


def test_record_set_with_values_in_two_included_files_has_both_lines(tmp_path):
    (file,) = read(tmp_path, {"main": f"{WHOLE}$INCLUDE pay\n", "pay": "\nwww A 192.0.2.2\n"}).zone_files
    ((name, kind, lines),) = file.list_split_sets()
    assert (name, kind, list(map(str, lines))) == ("www", "A", [f"{tmp_path}/main:4", f"{tmp_path}/pay:2"])
