"""Tests locks and groups of tooz between processes. Its driver calls the store with JSON over HTTP."""

import contextlib
import multiprocessing
import signal
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path

from tooz import coordination

import store
from store import Failure, Store, say, until

GROUP = b"workers"
LOCK = b"counter"
# Members and locks of a process that is gone end after this time.
TIMEOUT_SECONDS = 10
PROCESSES = 3
ROUNDS = 15


def main(keys: Store, cleanup: contextlib.ExitStack) -> None:
    url = f"etcd3+http://127.0.0.1:{keys.port}?timeout={TIMEOUT_SECONDS}"
    ann = coordinator(url, "ann")
    cleanup.callback(ann.stop)
    test_groups(ann, url)
    test_lock(ann, url)
    test_counting(url, keys.folder / "counter")
    test_restart(ann, keys)


def test_groups(ann: coordination.CoordinationDriver, url: str) -> None:
    seen: list[str] = []
    ann.create_group(GROUP).get()
    expect(coordination.GroupAlreadyExist, lambda: ann.create_group(GROUP).get())
    ann.join_group(GROUP, {"size": 1}).get()
    expect(coordination.MemberAlreadyExist, lambda: ann.join_group(GROUP).get())
    ann.watch_join_group(GROUP, lambda event: seen.append(f"+{event.member_id.decode()}"))
    ann.watch_leave_group(GROUP, lambda event: seen.append(f"-{event.member_id.decode()}"))
    ann.run_watchers()
    seen.clear()

    def has_seen(*events: str) -> bool:
        ann.run_watchers()
        return seen == list(events)

    with member(join_and_leave, url) as bob:
        answer(bob, "joined")
        until("a member of another process joins", lambda: has_seen("+bob"))
        equal(ann.get_member_capabilities(GROUP, b"bob").get(), {"size": 2})
        equal(ann.get_members(GROUP).get(), {b"ann", b"bob"})
        expect(coordination.GroupNotEmpty, lambda: ann.delete_group(GROUP).get())
        time.sleep(TIMEOUT_SECONDS + 3)
        equal(ann.get_members(GROUP).get(), {b"ann", b"bob"})
        say("members that send heartbeats outlive the timeout")
        bob.send("leave")
        answer(bob, "left")
        until("it leaves", lambda: has_seen("+bob", "-bob"))
        bob.send("join")
        answer(bob, "joined")
        until("it joins again", lambda: has_seen("+bob", "-bob", "+bob"))
    until("it times out after it was killed", lambda: has_seen("+bob", "-bob", "+bob", "-bob"))


def test_lock(ann: coordination.CoordinationDriver, url: str) -> None:
    lock = ann.get_lock(LOCK)
    with member(hold_lock, url) as bob:
        answer(bob, "held")
        equal(lock.acquire(blocking=False), False)
        time.sleep(TIMEOUT_SECONDS + 3)
        equal(lock.acquire(blocking=False), False)
        say("a lock of another process is held for as long as that sends heartbeats")
        bob.send("release")
        answer(bob, "released")
        equal(lock.acquire(blocking=False), True)
        equal(lock.release(), True)
        say("a released lock is free at once")
        bob.send("acquire")
        answer(bob, "held")
    equal(lock.acquire(blocking=False), False)
    until("the lock of a killed process times out", lambda: lock.acquire(blocking=False))
    equal(lock.release(), True)


def test_counting(url: str, counter: Path) -> None:
    counter.write_text("0")
    with contextlib.ExitStack() as processes:
        pipes = [processes.enter_context(member(count, url, str(counter))) for _ in range(PROCESSES)]
        for pipe in pipes:
            answer(pipe, "counted", seconds=120)
    equal(int(counter.read_text()), PROCESSES * ROUNDS)
    say(f"{PROCESSES} processes that count under one lock lose nothing")


def test_restart(ann: coordination.CoordinationDriver, keys: Store) -> None:
    lock = ann.get_lock(LOCK)
    equal(lock.acquire(), True)
    for how in (signal.SIGTERM, signal.SIGKILL):
        keys.restart(how)
        ann.heartbeat()
        equal(ann.get_members(GROUP).get(), {b"ann"})
        equal(ann.get_lock(LOCK).acquire(blocking=False), False)
        say(f"members and locks survive a restart after {how.name}")
    equal(lock.release(), True)
    ann.leave_group(GROUP).get()
    ann.delete_group(GROUP).get()
    expect(coordination.GroupNotCreated, lambda: ann.get_members(GROUP).get())
    say("an empty group can be deleted")


# What the other processes do.


def join_and_leave(pipe: Connection, url: str) -> None:
    bob = coordinator(url, "bob")
    while True:
        bob.join_group(GROUP, {"size": 2}).get()
        pipe.send("joined")
        pipe.recv()
        bob.leave_group(GROUP).get()
        pipe.send("left")
        pipe.recv()


def hold_lock(pipe: Connection, url: str) -> None:
    lock = coordinator(url, "bob").get_lock(LOCK)
    while True:
        lock.acquire()
        pipe.send("held")
        pipe.recv()
        lock.release()
        pipe.send("released")
        pipe.recv()


def count(pipe: Connection, url: str, counter: str) -> None:
    lock = coordinator(url, f"counter-{multiprocessing.current_process().pid}").get_lock(LOCK)
    for _ in range(ROUNDS):
        with lock:
            before = int(Path(counter).read_text())
            time.sleep(0.01)
            Path(counter).write_text(str(before + 1))
    pipe.send("counted")


def coordinator(url: str, name: str) -> coordination.CoordinationDriver:
    driver = coordination.get_coordinator(url, name.encode())
    driver.start(start_heart=True)
    return driver


@contextlib.contextmanager
def member(task: Callable[..., None], url: str, *arguments: str) -> Iterator[Connection]:
    """Runs a task in another process, and kills that at the end of the block."""
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    process = context.Process(target=task, args=(theirs, url, *arguments), daemon=True)
    process.start()
    theirs.close()
    try:
        yield ours
    finally:
        process.kill()
        process.join()


def answer(pipe: Connection, expected: str, seconds: float = store.WAIT_SECONDS) -> None:
    """Waits for the next message of another process."""
    if not pipe.poll(seconds):
        raise Failure(f"another process has not {expected} within {seconds:.0f} s")
    try:
        equal(pipe.recv(), expected)
    except EOFError:
        raise Failure(f"another process has ended before it has {expected}: see its error above") from None


def equal(found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"found {found!r} instead of {expected!r}")


def expect(error: type[Exception], call: Callable[[], object]) -> None:
    try:
        found = call()
    except error:
        return
    raise Failure(f"found {found!r} instead of {error.__name__}")


if __name__ == "__main__":
    store.main(__doc__, main)
