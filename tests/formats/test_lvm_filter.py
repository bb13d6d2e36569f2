"""Whether LVM's filters hide a device, by the rules of lvm.conf(5)."""

from cluster.formats.lvm_filter import hides, with_own_filter, without_own_filter


def test_the_first_matching_rule_decides_for_each_name_and_one_accepted_name_is_enough():
    for settings, expected in {
        "": False, 'filter=["r|/dev/sd.*|"]': False, 'global_filter="r|/dev/zd.*|"': True,
        'filter=["a|^/dev/sda2$|","r/.*/"]': True, 'filter=["r|.*|","a|.*|"]': True, 'filter=["a|.*|","r|.*|"]': False,
        'filter=["r|/dev/zd.*|","a|.*|"]': False, 'filter="a|.*|"\n\tglobal_filter="r|zd|"': True,
        'filter="r|(|"': False,
    }.items():  # fmt: skip
        assert hides(f"devices {{\n\t{settings}\n}}\n", ["/dev/zd0", "/dev/zvol/tank/vm-100-disk-0"]) == expected, (
            settings
        )


def test_the_filter_is_added_once_and_removed_without_a_trace():
    for local in ("", "local {\n\t# filter = x\n}\n"):
        added = with_own_filter(local, "")
        assert added != local and with_own_filter(added, "") == added and without_own_filter(added) == local


def test_a_hash_in_a_pattern_starts_no_comment():
    local = 'devices { filter = [ "r#loop#" ] global_filter = [ "r#zd#" ] }\n'
    assert with_own_filter(local, "") == local
