package os

import "syscall"

// permissions replaces the constants that Go reports on WASI. It can't use stat.Mode, because os.Root doesn't set that.
func permissions(stat *syscall.Stat_t) FileMode {
	bits := syscall.WASIMode(stat.Ino)
	mode := FileMode(bits) & ModePerm
	if bits&syscall.S_ISUID != 0 {
		mode |= ModeSetuid
	}
	if bits&syscall.S_ISGID != 0 {
		mode |= ModeSetgid
	}
	if bits&syscall.S_ISVTX != 0 {
		mode |= ModeSticky
	}
	return mode
}
