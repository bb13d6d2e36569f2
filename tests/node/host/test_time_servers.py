"""The NTP servers in the files of systemd-timesyncd and chrony."""

from cluster.node.installation import time_servers


def test_written_servers_replace_those_of_timesyncd_and_add_to_chronys(tmp_path):
    files = {
        "systemd/timesyncd.conf": "[Time]\nNTP=a.test\n#NTP=b.test\n",
        "chrony/chrony.conf": "pool c.test. iburst\n",
    }
    for name, text in files.items():
        (tmp_path / "etc" / name).parent.mkdir(parents=True)
        (tmp_path / "etc" / name).write_text(text)
    assert time_servers.read(tmp_path) == ("a.test",)
    assert time_servers.write(tmp_path, ["d.test", "192.0.2.1"]) == "systemd-timesyncd"
    assert time_servers.read(tmp_path) == ("d.test", "192.0.2.1")
    (tmp_path / "usr/sbin").mkdir(parents=True)
    (tmp_path / "usr/sbin/chronyd").touch()
    assert time_servers.write(tmp_path, ["e.test"]) == "chrony"
    assert time_servers.read(tmp_path) == ("c.test", "e.test")
