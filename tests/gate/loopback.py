"""Switches on the loopback interface of a new network namespace, and then becomes the command in its arguments."""

import fcntl
import os
import signal
import socket
import struct
import sys

SET_INTERFACE_FLAGS = 0x8914
UP = 1

with socket.socket() as handle:
    fcntl.ioctl(handle, SET_INTERFACE_FLAGS, struct.pack("16sH22x", b"lo", UP))
for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
    signal.signal(ignored_by_python, signal.SIG_DFL)
os.execvp(sys.argv[1], sys.argv[1:])
