// WASI has no permissions, so Go ignores the modes of files. These functions replace Go's, and keep the modes in the
// Pumphouse host.

package syscall

import "unsafe"

var umask uint32 = 0o022

func Umask(mask int) int {
	previous := umask
	umask = uint32(mask) & 0o777
	return int(previous)
}

func openat(folder int32, path *byte, pathLen size, flags int, mode uint32) (int, error) {
	var stat Stat_t
	isNew := flags&O_CREATE != 0 && path_filestat_get(folder, 0, path, pathLen, unsafe.Pointer(&stat)) != 0
	fd, err := openWithoutMode(folder, path, pathLen, flags, mode)
	if err == nil && isNew {
		err = Fchmod(fd, mode&^umask)
	}
	return fd, err
}

func Mkdir(path string, mode uint32) error {
	if err := mkdirWithoutMode(path, mode); err != nil {
		return err
	}
	return Chmod(path, mode&^umask)
}

func Chmod(path string, mode uint32) error {
	var stat Stat_t
	if err := Stat(path, &stat); err != nil {
		return err
	}
	return WASISetMode(stat.Ino, mode)
}

func Fchmod(fd int, mode uint32) error {
	var stat Stat_t
	if err := Fstat(fd, &stat); err != nil {
		return err
	}
	return WASISetMode(stat.Ino, mode)
}

// WASISetMode changes a file's permission bits.
func WASISetMode(inode uint64, mode uint32) error {
	if setMode(inode, mode) == 0 {
		return EROFS
	}
	return nil
}

func setDefaultMode(stat *Stat_t) { stat.Mode = int(WASIMode(stat.Ino)) }

// WASIMode returns a file's permission bits.
func WASIMode(inode uint64) uint32 { return getMode(inode) }

//go:wasmimport pumphouse:system/file-modes@1.0.0 get-mode
func getMode(inode uint64) uint32

//go:wasmimport pumphouse:system/file-modes@1.0.0 set-mode
func setMode(inode uint64, mode uint32) uint32
