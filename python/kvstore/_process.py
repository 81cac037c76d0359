"""The server as a child process that does not outlive this one."""

import atexit
import collections
import contextlib
import importlib.metadata
import logging
import os
import pathlib
import selectors
import shutil
import socket
import subprocess
import tempfile
import threading
import time

log = logging.getLogger("kvstore.server")

# The watcher shares a process group with the server, and reads from a pipe that only this process
# can write to. However this process ends, the pipe closes, and the group gets SIGTERM. A line
# says that the server is stopping already, when a second signal would keep it from saving.
_WATCHER = """
trap "" HUP
if read -r _; then read -r _; else trap "" TERM; kill -TERM 0; kill -CONT 0; fi
rm -rf -- "$1"
"""

_LINES_KEPT = 30  # of the server's output, for the message when it fails
_FOLDER_BYTES_MAX = 60  # the path of a Unix socket has about 100 in all


class ServerError(RuntimeError):
    """The server cannot be started, has failed, or is not running."""


def find_binary() -> str:
    """The hyperkv to run.

    It is the first of: the program that KVSTORE_BINARY names, bin/hyperkv of the checkout around the package, the
    server that was installed with the package, and the hyperkv on PATH.
    """
    if named := os.environ.get("KVSTORE_BINARY"):
        if found := shutil.which(named):
            return found
        raise ServerError(f"KVSTORE_BINARY is {named!r}, which is no program")
    site = pathlib.Path(__file__).resolve().parent.parent
    if (site.parent / "cmd/hyperkv").is_dir() and (found := shutil.which(f"{site.parent}/bin/hyperkv")):
        return found
    if found := _installed_binary(site) or shutil.which("hyperkv"):
        return found
    raise ServerError("there is no hyperkv on PATH: install it, or name it in KVSTORE_BINARY")


def _installed_binary(site: pathlib.Path) -> str | None:
    """The server from the wheel that installed the package in the folder site. The wheel's RECORD says where it is."""
    for distribution in importlib.metadata.distributions(name="hyperkv-kvstore"):
        files = {file.name: pathlib.Path(file.locate()) for file in distribution.files or []}
        home = pathlib.Path(str(distribution.locate_file("")))
        if (link := files.get("hyperkv_kvstore.pth")) and link.is_file():  # an editable install
            home = pathlib.Path(os.fsdecode(link.read_bytes().removesuffix(b"\n")))
        if home.resolve() != site:
            continue
        # "pip install --target" moves the scripts to bin inside the target, and leaves the RECORD as it was.
        for path in (site / "bin/hyperkv", files.get("hyperkv")):
            if path and (found := shutil.which(path)):
                return os.path.realpath(found)
    return None


def free_port() -> int:
    """An unused TCP port, reserved for a server that is yet to start.

    A closed connection stays on the port in TIME_WAIT, for a minute on Linux. Meanwhile the kernel gives the port neither
    to an outgoing connection nor to a listener that asks for any port. The server sets SO_REUSEADDR, and can bind it.
    """
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()):
        listener.accept()[0].close()  # TIME_WAIT falls to the end that closes first
        return int(listener.getsockname()[1])


class Process:
    """One life of a server. Safe for concurrent use.

    The server says when it is ready as it would to systemd, and is reached by a Unix socket in a
    private folder. So another server that has its port is never taken for it.
    """

    def __init__(self, variables: dict[str, str]) -> None:
        binary = find_binary()
        self._output: collections.deque[str] = collections.deque(maxlen=_LINES_KEPT)
        self._ready = False
        self._decided = threading.Event()  # it is ready, or has ended
        self.ended = threading.Event()
        self._lock = threading.Lock()  # guards _stopping
        self._stopping = False
        self._owner = os.getpid()

        too_long = len(os.fsencode(tempfile.gettempdir())) > _FOLDER_BYTES_MAX
        self._folder = folder = tempfile.mkdtemp(prefix="kvstore-", dir="/tmp" if too_long else None)
        self._watcher = subprocess.Popen(
            ["/bin/sh", "-c", _WATCHER, "kvstore-watcher", folder],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={"PATH": os.defpath}, process_group=0, bufsize=0,
        )
        self._notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            self._notices.bind(f"{folder}/notices")
            environment = os.environ | variables
            environment["HYPERKV_UNIXSOCKET"] = environment.get("HYPERKV_UNIXSOCKET") or f"{folder}/socket"
            environment["NOTIFY_SOCKET"] = f"{folder}/notices"
            environment.pop("WATCHDOG_USEC", None)  # which is meant for this process
            self.socket = os.path.abspath(os.path.expanduser(environment["HYPERKV_UNIXSOCKET"]))
            self._server = subprocess.Popen(
                [binary, "serve"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                env=environment, process_group=self._watcher.pid,
            )
        except BaseException as error:
            self._release()
            if isinstance(error, OSError):
                raise ServerError(f"cannot start {binary}: {error}") from error
            raise
        self.pid = self._server.pid
        _running.add(self)
        threading.Thread(target=self._follow, name=f"kvstore-server-{self.pid}", daemon=True).start()

    def wait_until_ready(self, timeout: float, cancelled: threading.Event) -> None:
        """Returns when the data is loaded. If it raises, the server is gone."""
        deadline = time.monotonic() + timeout
        try:
            while not self._decided.wait(0.05):
                if cancelled.is_set():
                    raise ServerError("the start was cancelled")
                if time.monotonic() > deadline:
                    raise self._failure(f"was not ready after {timeout:g} s")
            if not self._ready:
                raise self._failure("did not start")
        except BaseException:
            self._server.kill()
            self.ended.wait()
            raise

    def stop(self, timeout: float) -> None:
        """Returns when the server is gone, and raises unless it has ended in good order."""
        if os.getpid() != self._owner:  # a forked child
            return
        with self._lock:
            if not self._stopping:
                self._stopping = True
                self._server.terminate()
        if not self.ended.wait(timeout):
            self._server.kill()
            self.ended.wait()
            raise self._failure(f"had not stopped after {timeout:g} s, and was killed")
        if code := self._server.returncode:
            raise self._failure(f"was ended by signal {-code}" if code < 0 else f"ended with exit code {code}")

    def _failure(self, what: str) -> ServerError:
        said = "\n".join(self._output.copy())
        return ServerError(f"the server {what}:\n{said}" if said else f"the server {what}")

    def _follow(self) -> None:
        """Reads what the server says until it ends, so that it never waits for a reader."""
        errors = self._server.stderr
        assert errors is not None
        rest = b""
        with errors, selectors.DefaultSelector() as selector:
            selector.register(errors, selectors.EVENT_READ)
            selector.register(self._notices, selectors.EVENT_READ)
            while True:
                if any(key.fileobj is self._notices for key, _ in selector.select()):
                    self._noticed(self._notices.recv(4096).split(b"\n"))
                    continue
                if not (chunk := os.read(errors.fileno(), 65536)):
                    break
                *lines, rest = (rest + chunk).split(b"\n")
                for line in lines:
                    self._said(line)
        if rest:
            self._said(rest)
        self._server.wait()
        _running.discard(self)
        self._release()
        self.ended.set()
        self._decided.set()

    def _noticed(self, states: list[bytes]) -> None:
        if b"READY=1" in states:
            self._ready = True
            self._decided.set()
        if b"STOPPING=1" in states:  # perhaps by a signal to the whole service, or by SHUTDOWN
            with self._lock:
                self._stopping = True
            assert self._watcher.stdin is not None
            with contextlib.suppress(BrokenPipeError):
                self._watcher.stdin.write(b"\n")

    def _said(self, line: bytes) -> None:
        text = line.decode(errors="replace")
        self._output.append(text)
        log.log(logging.ERROR if "level=ERROR" in text else logging.INFO, "%s", text)

    def _release(self) -> None:
        self._notices.close()
        self._close_pipe()
        self._watcher.wait()
        shutil.rmtree(self._folder, ignore_errors=True)  # if the watcher has been killed

    def _close_pipe(self) -> None:
        assert self._watcher.stdin is not None
        self._watcher.stdin.close()


_running: set[Process] = set()


@atexit.register
def _stop_all() -> None:
    """Whoever runs after this process finds the ports and the data directories free."""
    for process in list(_running):
        try:
            process.stop(timeout=600)
        except ServerError as error:
            log.error("%s", error)


def _disown_all() -> None:
    """A forked child neither keeps the servers of its parent alive nor stops them when it exits."""
    for process in _running:
        process._close_pipe()
    _running.clear()


os.register_at_fork(after_in_child=_disown_all)
