"""What the tests of programs share: the store, processes that end with the test, waiting."""

import argparse
import base64
import contextlib
import json
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

START_SECONDS = 60
STOP_SECONDS = 30
WAIT_SECONDS = 30

# Below the ports that Linux gives to outgoing connections. In that range, a client that reconnects
# while the store is down could take the store's own port.
PORTS = range(20000, 32000)


class Failure(Exception):
    """A program does not do what it should, or cannot be started."""


class Store:
    """A server process of etcd or Tenet. Its address and data stay the same after a restart."""

    def __init__(self, program: Path, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.log = folder / "store.log"
        self.port, self.peer_port = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Starts the process and waits until it is ready."""
        peer = f"http://127.0.0.1:{self.peer_port}"
        flags = {
            "--data-dir": str(self.folder / "data"),
            "--listen-client-urls": self.url,
            "--advertise-client-urls": self.url,
            "--listen-peer-urls": peer,
            "--initial-advertise-peer-urls": peer,
            "--initial-cluster": f"default={peer}",
        }
        command = [str(self.program), *(word for flag in flags.items() for word in flag)]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log)
        wait_for_start(self.process, self.log, lambda: responds(f"{self.url}/readyz"))

    def restart(self, how: signal.Signals) -> None:
        """Ends the process with a signal, and starts it again."""
        self.stop(how)
        self.start()

    def stop(self, how: signal.Signals) -> None:
        if self.process is None or self.process.poll() is not None:
            raise Failure(f"the store has exited by itself:\n{tail(self.log)}")
        end(self.process, how)

    def kill(self) -> None:
        if self.process is not None:
            end(self.process, signal.SIGKILL)

    def put(self, keys: dict[str, str], lease: int = 0) -> None:
        """Writes keys in one transaction."""
        operations = [
            {"request_put": {"key": encode(key), "value": encode(value), "lease": lease}}
            for key, value in keys.items()
        ]
        self.call("kv/txn", {"success": operations})

    def delete(self, prefix: str) -> None:
        """Deletes the keys with a prefix, of which there must be some."""
        range_end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
        deleted = self.call("kv/deleterange", {"key": encode(prefix), "range_end": encode(range_end)})
        if "deleted" not in deleted:
            raise Failure(f"there was no key to delete below {prefix}")

    def grant(self, seconds: int) -> int:
        """Returns the id of a new lease."""
        return int(str(self.call("lease/grant", {"TTL": seconds})["ID"]))

    def call(self, path: str, request: dict[str, object]) -> dict[str, object]:
        """Makes a call with JSON over HTTP."""
        body = json.dumps(request).encode()
        try:
            with urllib.request.urlopen(f"{self.url}/v3/{path}", body, timeout=WAIT_SECONDS) as response:
                return dict(json.load(response))
        except urllib.error.HTTPError as error:
            raise Failure(f"/v3/{path} was answered with {error.code}: {error.read().decode()}") from error


def main(description: str, test: Callable[[Store, contextlib.ExitStack], None]) -> None:
    """Runs a test with the store from the command line. All that it starts ends with it."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("store", type=Path, help="the server to test with: the path of etcd or tenet")
    program = Path(parser.parse_args().store).resolve()
    if not program.is_file():
        parser.error(f"{program} is no file: give the path of etcd or tenet")
    # A terminated test has to clean up, too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    began = time.monotonic()
    try:
        with contextlib.ExitStack() as cleanup:
            store = Store(program, temporary_folder(cleanup))
            cleanup.callback(store.kill)
            store.start()
            test(store, cleanup)
    except Failure as failure:
        sys.exit(f"failed: {failure}")
    print(f"passed with {program.name} in {time.monotonic() - began:.0f} s")


def say(step: str) -> None:
    print(f"- {step}", flush=True)


def until(what: str, holds: Callable[[], bool], seconds: float = WAIT_SECONDS) -> None:
    """Waits for a condition."""
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            raise Failure(f"not within {seconds:.0f} s: {what}")
        time.sleep(0.05)
    say(what)


def find_program(name: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise Failure(f"{name} is not on PATH: interop/README.md says how to install it")
    return path


@contextlib.contextmanager
def running(command: list[str], log: Path, is_ready: Callable[[], bool]) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a program that is ready at the start of the block, and ends it after that."""
    with log.open("ab") as output:
        process = subprocess.Popen(command, cwd=log.parent, stdout=output, stderr=output)
    try:
        wait_for_start(process, log, is_ready)
        yield process
    except Failure as failure:
        raise Failure(f"{failure}\nThe log of {Path(command[0]).name} ends with:\n{tail(log)}") from failure
    finally:
        end(process, signal.SIGKILL)


def wait_for_start(process: subprocess.Popen[bytes], log: Path, is_ready: Callable[[], bool]) -> None:
    deadline = time.monotonic() + START_SECONDS
    while not is_ready():
        if process.poll() is not None:
            raise Failure(f"exited with {process.returncode} before it was ready:\n{tail(log)}")
        if time.monotonic() > deadline:
            raise Failure(f"not ready within {START_SECONDS} s:\n{tail(log)}")
        time.sleep(0.05)


def end(process: subprocess.Popen[bytes], how: signal.Signals) -> None:
    """Sends a signal to a process and waits for its end."""
    process.send_signal(how)
    try:
        process.wait(STOP_SECONDS)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
        raise Failure(f"{process.args!r} did not end within {STOP_SECONDS} s of {how.name}") from None


def responds(url: str) -> bool:
    try:
        with urllib.request.urlopen(url, timeout=1) as response:
            return bool(response.status == 200)
    except OSError:
        return False


def temporary_folder(cleanup: contextlib.ExitStack) -> Path:
    return Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="programs")))


def free_port() -> int:
    for port in random.sample(PORTS, 100):
        with (
            socket.socket() as tcp,
            socket.socket(type=socket.SOCK_DGRAM) as udp,
            contextlib.suppress(OSError),
        ):
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
            return port
    raise Failure(f"none of 100 ports from {PORTS.start} to {PORTS.stop} is free")


def tail(log: Path) -> str:
    return log.read_text(errors="replace")[-2000:]


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
