"""The commands that partition and format the disks and make them bootable. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from installer.actions import TARGET, Command, File, command, in_target, unique
from installer.disk_choice import COMPLETE, INCOMPLETE
from installer.layout import EFI_MIB, Layout
from installer.model import VOLUME_GROUP, Disk

EFI, SYSTEM = 2, 3  # partition numbers
ROOT, SWAP = f"/dev/{VOLUME_GROUP}/root", f"/dev/{VOLUME_GROUP}/swap"
_BIOS_BOOT = "21686148-6449-6E6F-744E-656564454649"
# Format 1.0 has its superblock at the end, so the firmware sees each member as a plain FAT file system.
_ARRAYS = {EFI: ("efi", "1.0", "none"), SYSTEM: ("system", "1.2", "internal")}
_MENU = "/boot/grub/grub.cfg"
_SETTLE = command("udevadm", "settle")


@dataclass(frozen=True)
class SystemDisks:
    disks: Sequence[Disk]
    layout: Layout
    filesystem: str
    seed: bytes

    @property
    def mirror(self) -> bool:
        return len(self.disks) > 1

    def partition(self) -> Iterator[Command]:
        """The first write marks the disk as incomplete, so that a later attempt may erase it."""
        table = (
            f"label: gpt\nsize=1MiB, type={_BIOS_BOOT}\nsize={EFI_MIB}MiB, type=uefi\n"
            f"size={self.layout.partition}MiB, type={'raid' if self.mirror else 'lvm'}, name={INCOMPLETE}\n"
        )
        for disk in self.disks:
            yield command("sfdisk", "--lock", "--wipe=always", "--wipe-partitions=always", disk.path, given=table)

    def format(self) -> Iterator[Command]:
        yield _SETTLE
        yield from self._arrays() if self.mirror else ()
        yield from self._volumes()
        yield command("mkfs.vfat", "-F", "32", "-i", self._efi_id().replace("-", ""), self._device(EFI))
        yield command(f"mkfs.{self.filesystem}", "-q", "-f" if self.filesystem == "xfs" else "-F", ROOT)
        yield command("mount", "--mkdir", "-t", self.filesystem, ROOT, TARGET)

    def attach(self) -> Iterator[Command | File]:
        yield command("mount", "--mkdir", "-t", "vfat", self._device(EFI), f"{TARGET}/boot/efi")
        for each in ("/dev", "/proc", "/sys", "/run"):
            yield command("mount", "--bind", "--make-private", each, TARGET + each)
        root = "ext4 errors=remount-ro 0 1" if self.filesystem == "ext4" else "xfs defaults 0 0"
        swap = f"{SWAP} none swap sw 0 0\n" if self.layout.swap else ""
        yield File("/etc/fstab", f"{ROOT} / {root}\nUUID={self._efi_id()} /boot/efi vfat umask=0077,nofail 0 2\n{swap}")
        if self.mirror:
            arrays = "".join(f"ARRAY {self._device(each)} UUID={self._array_id(each)}\n" for each in _ARRAYS)
            yield File("/etc/mdadm/mdadm.conf", f"HOMEHOST <system>\nMAILADDR root\n{arrays}")

    def boot_loader(self) -> Iterator[Command]:
        """For both kinds of firmware, so that the disks also boot in another server."""
        yield in_target("grub-mkconfig", "--output", f"{_MENU}.pending")
        yield command("sync", "--file-system", TARGET)
        efi = ("--target=x86_64-efi", "--uefi-secure-boot", "--force-extra-removable", "--no-nvram")
        yield in_target("grub-install", "--locales=", *efi)
        for disk in self.disks:
            if disk.sector_bytes == 512:
                yield in_target("grub-install", "--locales=", "--target=i386-pc", disk.path)

    def finish(self, uefi: bool) -> Iterator[Command]:
        """The boot menu comes after the new name: a system that can boot must never count as incomplete."""
        yield command("sync")
        for disk in self.disks:
            yield command("sfdisk", "--no-reread", "--no-tell-kernel", "--part-label", disk.path, str(SYSTEM), COMPLETE)
        yield command("mv", f"{TARGET}{_MENU}.pending", TARGET + _MENU)
        yield command("umount", "--recursive", TARGET)
        for disk in reversed(self.disks) if uefi else ():
            entry = ("--disk", disk.path, "--part", str(EFI), "--loader", r"\EFI\debian\shimx64.efi")
            warning = f"The firmware refused a boot entry. Select {disk.name} in its boot menu."
            yield command("efibootmgr", "--create", "--label", "Quire", *entry, warning=warning)

    def _arrays(self) -> Iterator[Command]:
        # The initial resync would slow the installation down. It continues after the reboot.
        yield command("sysctl", "dev.raid.speed_limit_max=1000")
        for number, (name, metadata, bitmap) in _ARRAYS.items():
            # With the home host "any", the image's generic initramfs assembles the array.
            yield command(
                *("mdadm", "--create", self._device(number), "--run", "--level=1", "--raid-devices=2"),
                *(f"--metadata={metadata}", f"--bitmap={bitmap}", f"--name={name}", "--homehost=any"),
                f"--uuid={self._array_id(number)}",
                *(disk.partition(number) for disk in self.disks),
            )
        yield _SETTLE
        yield command("wipefs", "--all", self._device(SYSTEM))  # a new array exposes the contents of an earlier one

    def _volumes(self) -> Iterator[Command]:
        layout, only = self.layout, ("--yes", "--devices", self._device(SYSTEM))

        def volume(name: str, size_mib: int, *options: str) -> Command:
            return command("lvcreate", *only, f"--name={name}", f"--size={size_mib}m", *options, VOLUME_GROUP)

        yield command("vgcreate", *only, VOLUME_GROUP, self._device(SYSTEM))
        yield volume("root", layout.root)
        if layout.swap:
            yield volume("swap", layout.swap)
            yield command("mkswap", SWAP)
        if layout.data:
            yield volume(
                "data", layout.data, "--type=thin-pool", f"--poolmetadatasize={layout.metadata}m", "--monitor=n"
            )

    def _device(self, number: int) -> str:
        return f"/dev/md/{_ARRAYS[number][0]}" if self.mirror else self.disks[0].partition(number)

    def _array_id(self, number: int) -> str:
        return unique(self.seed, f"array {number}").bytes.hex(":", 4)

    def _efi_id(self) -> str:
        return unique(self.seed, "efi").bytes[:4].hex("-", 2).upper()
