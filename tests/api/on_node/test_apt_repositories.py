"""The list of apt repositories."""

from tests.api.on_node.conftest import NODE

FILES = {
    "sources.list": "# deb cdrom:[Debian GNU/Linux 12]/ bookworm main\n\n# debian packages\n"
    "deb [ arch=amd64,i386 ] http://joe:hush@mirror.test/debian bookworm main contrib # fast\n",
    "sources.list.d/debian.sources": "# Header\n\ntypes: deb deb-src\n# old\nURIs: https://hush@mirror.test/debian\n"
    "Suites: trixie\n trixie-updates\nComponents: main\nSigned-By: /a.gpg\n\n"
    "Types: deb\nURIs: file:/srv\nSuites: ./\nEnabled: No\n",
    "sources.list.d/broken.list": "deb hush\n",
    "sources.list.d/old.list.bak": "anything\n",
}


async def test_both_formats_are_listed_without_logins(site, tmp_path, monkeypatch):
    (tmp_path / "sources.list.d").mkdir()
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    monkeypatch.setattr("cluster.node.host.apt_sources.DIRECTORY", tmp_path)
    found = await site.api("GET", f"{NODE}/apt/repositories")
    (cdrom, line), (stanza, flat) = (each["repositories"] for each in found["files"])
    assert [each["Enabled"] for each in (cdrom, line, stanza, flat)] == [0, 1, 1, 0]
    assert (cdrom["Suites"], stanza["Suites"]) == (["bookworm"], ["trixie", "trixie-updates"])
    assert (line["Components"], line["Comment"]) == (["main", "contrib"], "debian packages\nfast")
    assert line["Options"] == [{"Key": "arch", "Values": ["amd64", "i386"]}]
    assert stanza["Options"] == [{"Key": "Signed-By", "Values": ["/a.gpg"]}]
    assert [each["path"] for each in found["errors"]] == [f"{tmp_path}/sources.list.d/broken.list"]
    assert "hush" not in str(found)
