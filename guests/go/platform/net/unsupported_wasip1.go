package net

import (
	"os"
	"syscall"
)

// unsupportedOperations has the methods that the package needs for other kinds of sockets.
type unsupportedOperations struct{}

func sysSocket(_, _, _ int) (int, error) { return 0, syscall.ENOTSUP }

func (unsupportedOperations) accept(Addr) (*netFD, error) {
	return nil, syscall.ENOTSUP
}

func (unsupportedOperations) readFrom([]byte) (int, syscall.Sockaddr, error) {
	return 0, nil, syscall.ENOTSUP
}

func (unsupportedOperations) readFromInet4([]byte, *syscall.SockaddrInet4) (int, error) {
	return 0, syscall.ENOTSUP
}

func (unsupportedOperations) readFromInet6([]byte, *syscall.SockaddrInet6) (int, error) {
	return 0, syscall.ENOTSUP
}

func (unsupportedOperations) readMsg([]byte, []byte, int) (int, int, int, syscall.Sockaddr, error) {
	return 0, 0, 0, nil, syscall.ENOTSUP
}

func (unsupportedOperations) readMsgInet4([]byte, []byte, int, *syscall.SockaddrInet4) (int, int, int, error) {
	return 0, 0, 0, syscall.ENOTSUP
}

func (unsupportedOperations) readMsgInet6([]byte, []byte, int, *syscall.SockaddrInet6) (int, int, int, error) {
	return 0, 0, 0, syscall.ENOTSUP
}

func (unsupportedOperations) writeMsg([]byte, []byte, syscall.Sockaddr) (int, int, error) {
	return 0, 0, syscall.ENOTSUP
}

func (unsupportedOperations) writeMsgInet4([]byte, []byte, *syscall.SockaddrInet4) (int, int, error) {
	return 0, 0, syscall.ENOTSUP
}

func (unsupportedOperations) writeMsgInet6([]byte, []byte, *syscall.SockaddrInet6) (int, int, error) {
	return 0, 0, syscall.ENOTSUP
}

func (unsupportedOperations) writeTo([]byte, syscall.Sockaddr) (int, error) {
	return 0, syscall.ENOTSUP
}

func (unsupportedOperations) writeToInet4([]byte, *syscall.SockaddrInet4) (int, error) {
	return 0, syscall.ENOTSUP
}

func (unsupportedOperations) writeToInet6([]byte, *syscall.SockaddrInet6) (int, error) {
	return 0, syscall.ENOTSUP
}

func (unsupportedOperations) dup() (*os.File, error) {
	return nil, syscall.ENOTSUP
}
