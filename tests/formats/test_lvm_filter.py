"""Whether LVM's filters hide a device, by the rules of lvm.conf(5)."""

from cluster.formats.lvm_filter import REJECT_GUESTS, hides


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


def test_the_suggested_rule_hides_only_the_volumes_of_guests():
    guests = ["/dev/zvol/tank/data/vm-100-disk-0-part1", "/dev/zvol/tank/base-9-disk-0", "/dev/rbd/vms/vm-100-disk-0"]
    others = ["/dev/zvol/tank/swap", "/dev/zvol/tank/kvm-1-data", "/dev/pve/vm-100-disk-0"]
    assert [each for each in guests + others if hides(f"global_filter=[{REJECT_GUESTS}]", [each])] == guests
