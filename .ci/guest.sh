# shellcheck shell=bash
# Boots the QEMU guests of .ci/cgroups and .ci/nas. Source it from the repository's root.

# boot_guest DIR TIMEOUT KERNEL_ARGUMENTS QEMU_OPTION... boots DIR/vmlinuz with DIR/initrd, and
# returns when the guest reboots. It prints the console and keeps it in DIR/console. The guest is
# emulated, so the host needs no KVM, and it has no network card.
boot_guest() {
	timeout "$2" qemu-system-x86_64 -accel tcg -nic none -display none -no-reboot -serial stdio \
		-kernel "$1/vmlinuz" -initrd "$1/initrd" "${@:4}" \
		-append "console=ttyS0 quiet loglevel=1 panic=-1 mitigations=off systemd.show_status=0 $3" \
		</dev/null | tee -a "$1/console"
}
