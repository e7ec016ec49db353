// os.Root uses these functions instead of those in syscall/modes_wasip1.go.

package unix

import "syscall"

func Mkdirat(folder int, path string, mode uint32) error {
	if err := mkdiratWithoutMode(folder, path, mode); err != nil {
		return err
	}
	umask := syscall.Umask(0)
	syscall.Umask(umask)
	return Fchmodat(folder, path, mode&^uint32(umask), 0)
}

func Fchmodat(folder int, path string, mode uint32, flags int) error {
	var stat syscall.Stat_t
	if err := Fstatat(folder, path, &stat, flags); err != nil {
		return err
	}
	return syscall.WASISetMode(stat.Ino, mode)
}
