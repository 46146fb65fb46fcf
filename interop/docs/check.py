"""Checks the documents: links lead somewhere, and commands do what the text shows.

    TENET=path ETCDCTL=path ETCDUTL=path python3 interop/docs/check.py [FILE.md...]
    python3 interop/docs/check.py --links [FILE.md...]

Without files, all .md files of the repository are checked. `--links` runs no commands. The exit
code is 0 if nothing is wrong; otherwise there is a line FILE:LINE for each problem.

Links: every relative link and image must name a file or folder of the repository, and every anchor
a heading of the page. Nothing is asked of the network.

Commands: blocks marked ```console are run, one document after the other. A command begins with "$ "
and goes on in the next line after a backslash, or where the next line begins with "> ". A block that
cannot be run has the comment `<!-- not run: reason -->` before it.

- Each document has one shell, in an empty temporary folder. There `tenet`, `etcdctl` and `etcdutl`
  are on PATH, and `target/release/tenet` is the server, too.
- It also has a network of its own, with nothing but loopback, so the ports of the text are free. Its
  processes end with it. This needs Linux with `unshare` and user namespaces, and `curl` and `openssl`
  for some documents.
- A command that starts a server runs on in the background; the next command waits until it is ready.
  If a document does not begin with one, it finds a server that was started without flags.
  A server on the client port of an earlier one takes its place: the earlier one is stopped first.
- A command must succeed, or fail if its output in the text has a line that begins with "Error:".
- Lines of output in the text must come in that order; others may come between them. `…` stands for
  any characters, and one blank for any number of them.
"""

import contextlib
import fcntl
import os
import re
import select
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = {"TENET": "tenet", "ETCDCTL": "etcdctl", "ETCDUTL": "etcdutl"}
SKIPPED_FOLDERS = {"target", "node_modules"}
# The programs in front of a cluster.
FRONTS = ("gateway", "grpc-proxy")
READY_LINES = ("ready to serve client requests", "started gRPC proxy", "ready to proxy client requests")

COMMAND_SECONDS = 60
START_SECONDS = 30
STOP_SECONDS = 15
DOCUMENT_SECONDS = 600

FENCE = re.compile(r"^\s*(?P<marks>`{3,}|~{3,})\s*(?P<language>[^\s`]*)")
EXCUSE = re.compile(r"^\s*<!-- not run: \S.* -->\s*$")
HEADING = re.compile(r"^ {0,3}#{1,6}\s+(?P<text>.*?)\s*#*\s*$")
INLINE_CODE = re.compile(r"(`+).*?\1")
LINK = re.compile(r"\]\(\s*<?(?P<target>[^)\s>]+)>?(?:\s+\"[^\"]*\")?\s*\)")
REFERENCE = re.compile(r"^ {0,3}\[[^\]]+\]:\s*<?(?P<target>[^\s>]+)>?")
HTML_LINK = re.compile(r"<(?:a|img)\b[^>]*?\b(?:href|src)=\"(?P<target>[^\"]+)\"")
HTML_ANCHOR = re.compile(r"<[a-z]+\b[^>]*?\b(?:id|name)=\"(?P<name>[^\"]+)\"")


class Problem(Exception):
    """What is wrong with a command."""


@dataclass
class Command:
    """A command of a block, and the output that the text shows for it."""

    line: int
    text: str
    output: list[str] = field(default_factory=list)


@dataclass
class Block:
    """A fenced block."""

    line: int
    language: str
    is_excused: bool
    lines: list[str] = field(default_factory=list)

    def has_commands(self) -> bool:
        return any(line.startswith("$ ") for line in self.lines)

    def commands(self) -> list[Command]:
        commands: list[Command] = []
        goes_on = False
        for number, line in enumerate(self.lines, self.line + 1):
            if line.startswith("$ "):
                commands.append(Command(number, line[2:]))
            elif not commands:
                raise Problem(f"line {number} belongs to no command")
            elif line.startswith("> ") and not commands[-1].output:
                commands[-1].text += "\n" + line[2:]
            elif goes_on:
                commands[-1].text += "\n" + line
            else:
                commands[-1].output.append(line)
                continue
            goes_on = line.endswith("\\")
        return commands


@dataclass
class Document:
    """A Markdown file, taken apart."""

    path: Path
    prose: list[tuple[int, str]] = field(default_factory=list)
    blocks: list[Block] = field(default_factory=list)

    @staticmethod
    def read(path: Path) -> Document:
        document = Document(path)
        fence = ""
        excused = False
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1):
            mark = FENCE.match(line)
            if fence:
                if mark and mark["marks"].startswith(fence) and not mark["language"]:
                    fence = ""
                else:
                    document.blocks[-1].lines.append(line)
            elif mark:
                fence = mark["marks"]
                document.blocks.append(Block(number, mark["language"], excused))
                excused = False
            else:
                document.prose.append((number, line))
                if line.strip():
                    excused = EXCUSE.match(line) is not None
        return document

    def anchors(self) -> set[str]:
        """The anchors of the headings, as GitHub makes them, and those in HTML."""
        anchors: set[str] = set()
        for _, line in self.prose:
            anchors.update(match["name"] for match in HTML_ANCHOR.finditer(line))
            heading = HEADING.match(line)
            if heading is None:
                continue
            text = re.sub(r"!?\[([^\]]*)\]\([^)]*\)", r"\1", heading["text"])
            slug = re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-")
            same = 0
            while (anchor := f"{slug}-{same}" if same else slug) in anchors:
                same += 1
            anchors.add(anchor)
        return anchors

    def links(self) -> Iterator[tuple[int, str]]:
        for number, line in self.prose:
            text = INLINE_CODE.sub("", line)
            for pattern in (LINK, REFERENCE, HTML_LINK):
                for match in pattern.finditer(text):
                    yield number, match["target"]


def shown(path: Path) -> str:
    return str(path.relative_to(ROOT) if path.is_relative_to(ROOT) else path)


def all_documents() -> list[Path]:
    found: list[Path] = []
    for folder, folders, files in os.walk(ROOT):
        folders[:] = [
            name for name in folders if name not in SKIPPED_FOLDERS and name[0] != "."
        ]
        found += [Path(folder, name) for name in files if name.endswith(".md")]
    return sorted(found)


def broken_links(document: Document) -> Iterator[str]:
    for number, target in document.links():
        if re.match(r"[a-z][a-z0-9+.-]*:|//", target, re.IGNORECASE):
            continue
        name, _, anchor = unquote(target).partition("#")
        base = ROOT if name.startswith("/") else document.path.parent
        path = (base / name.lstrip("/")).resolve() if name else document.path
        place = f"{shown(document.path)}:{number}"
        if not path.is_relative_to(ROOT) or not path.exists():
            yield f"{place}: the link {target} leads to no file of the repository"
        elif (
            anchor
            and path.suffix == ".md"
            and anchor not in Document.read(path).anchors()
        ):
            yield f"{place}: the link {target} leads to no heading of {shown(path)}"


def wrong_blocks(document: Document) -> Iterator[str]:
    """Blocks that are neither run nor marked."""
    for block in document.blocks:
        place = f"{shown(document.path)}:{block.line}"
        if block.is_excused:
            continue
        if block.language == "console" and not block.has_commands():
            yield f'{place}: the console block has no command, which would begin with "$ "'
        elif block.language != "console" and block.has_commands():
            yield f"{place}: the block has commands: mark it ```console"


class Server:
    """A server that a command has started."""

    def __init__(
        self, command: Command, words: list[str], group: int, output: Path
    ) -> None:
        self.command = command
        self.group = group
        self.output = output
        self.is_cluster = "up" in words[1:2]
        self.is_ready = False

    def is_running(self) -> bool:
        # This process is the first of its namespace, and so the parent of those that have lost theirs.
        with contextlib.suppress(ChildProcessError):
            while os.waitpid(-self.group, os.WNOHANG)[0]:
                pass
        try:
            os.killpg(self.group, 0)
        except ProcessLookupError:
            return False
        return True

    def says_ready(self) -> bool:
        text = self.output.read_text("utf-8", "replace")
        if self.is_cluster:
            return re.search(r"\b(\d+) of \1 alive", text) is not None
        return any(line in text for line in READY_LINES)

    def wait(self) -> None:
        deadline = time.monotonic() + START_SECONDS
        while not self.is_ready:
            self.is_ready = self.says_ready()
            if not self.is_running() or time.monotonic() > deadline:
                last = self.output.read_text("utf-8", "replace").splitlines()[-3:]
                raise Problem("the server does not get ready:\n  " + "\n  ".join(last))
            time.sleep(0.05)

    def stop(self) -> None:
        deadline = time.monotonic() + STOP_SECONDS
        while self.is_running():
            os.killpg(self.group, signal.SIGTERM)
            if time.monotonic() > deadline:
                raise Problem("the server does not stop")
            time.sleep(0.1)


class Session:
    """The shell of a document."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.outputs = 0
        self.servers: dict[str, Server] = {}
        self.answers, answer = os.pipe()
        self.answer = answer
        self.shell = subprocess.Popen(
            ["bash", "--noprofile", "--norc"],
            stdin=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            pass_fds=(answer,),
            cwd=folder / "here",
            text=True,
        )
        # Each server is the leader of a process group, so that it ends with all that it has started.
        self.ask("set -m; echo 0")

    def ask(self, script: str) -> int:
        """Runs a line whose last command prints a number, and gives that."""
        assert self.shell.stdin is not None
        self.shell.stdin.write(f"{script} >&{self.answer}\n")
        self.shell.stdin.flush()
        if not select.select([self.answers], [], [], COMMAND_SECONDS)[0]:
            raise Problem(f"the command runs for more than {COMMAND_SECONDS} s")
        return int(os.read(self.answers, 100) or b"0")

    def new_output(self) -> Path:
        self.outputs += 1
        path = self.folder / f"output-{self.outputs}"
        path.touch()
        return path

    def run(self, command: Command) -> None:
        words = server_words(command.text)
        if words is None:
            for server in self.servers.values():
                server.wait()
            output = self.new_output()
            script = (
                f"eval {shlex.quote(command.text)} >{output} 2>&1 </dev/null; echo $?"
            )
            status = self.ask(script)
            compare(command, output.read_text("utf-8", "replace"), status)
            return
        port = client_port(words)
        if port in self.servers:
            self.servers.pop(port).stop()
        output = self.new_output()
        script = f"eval {shlex.quote(command.text)} >{output} 2>&1 </dev/null & echo $!"
        self.servers[port] = Server(command, words, self.ask(script), output)

    def end(self) -> None:
        for server in self.servers.values():
            server.wait()
            compare(server.command, server.output.read_text("utf-8", "replace"), 0)
        for server in self.servers.values():
            server.stop()


def server_words(text: str) -> list[str] | None:
    """The words of a command that starts a server, without variables before it."""
    words = shlex.split(text, comments=True)
    while words and re.match(r"\w+=", words[0]):
        words.pop(0)
    if not words or Path(words[0]).name != "tenet":
        return None
    first = words[1] if len(words) > 1 else "server"
    is_server = first in ("server", "up", *FRONTS) or first.startswith("-")
    return words if is_server and first not in ("--version", "--help", "-h") else None


def client_port(words: list[str]) -> str:
    for at, word in enumerate(words):
        if word.startswith("--listen-client-urls"):
            urls = word.partition("=")[2] or words[at + 1]
            return urls.rpartition(":")[2]
        if word == "--listen-addr":
            return words[at + 1].rpartition(":")[2]
    return "23790" if words[1:2] and words[1] in FRONTS else "2379"


def compare(command: Command, output: str, status: int) -> None:
    fails = any(line.startswith("Error:") for line in command.output)
    last = "\n  ".join(["", *output.splitlines()[-10:]])
    if fails != (status != 0):
        raise Problem(f"exit code {status}:{last}")
    lines = iter(" ".join(line.split()) for line in output.splitlines())
    for wanted in command.output:
        parts = [re.escape(part) for part in " ".join(wanted.split()).split("…")]
        pattern = re.compile(".*".join(parts))
        if wanted.strip() and not any(pattern.fullmatch(line) for line in lines):
            raise Problem(
                f"the output has no line like {wanted!r}, or not there:{last}"
            )


def run_inside(path: Path, folder: Path) -> int:
    """Runs the commands of a document, in the namespaces that were made for it."""
    is_up = struct.pack("16sH14x", b"lo", 1)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        fcntl.ioctl(any_socket, 0x8914, is_up)  # SIOCSIFFLAGS
    session = Session(folder)
    blocks = [
        block for block in Document.read(path).blocks if block.language == "console"
    ]
    line = 0
    try:
        for block in blocks:
            line = block.line
            if block.is_excused:
                continue
            for command in block.commands():
                if session.outputs == 0 and server_words(command.text) is None:
                    session.run(Command(line, f"tenet --data-dir {folder}/default"))
                line = command.line
                session.run(command)
        session.end()
    except Problem as problem:
        print(f"{shown(path)}:{line}: {problem}", flush=True)
        return 1
    return 0


def run_commands(document: Document, programs: dict[str, Path]) -> bool:
    """Runs the commands of a document in a folder and in namespaces of their own."""
    with tempfile.TemporaryDirectory(prefix="docs-") as name:
        folder = Path(name)
        for part in ("bin", "here/target/release"):
            (folder / part).mkdir(parents=True)
        for program, path in programs.items():
            (folder / "bin" / program).symlink_to(path)
        (folder / "here/target/release/tenet").symlink_to(programs["tenet"])
        unshare = "unshare --user --map-root-user --net --pid --fork --kill-child --mount-proc"
        own = [sys.executable, __file__, "--inside", str(document.path), name]
        variables = {
            key: value for key, value in os.environ.items() if key[:4] != "ETCD"
        }
        variables["PATH"] = f"{folder / 'bin'}:{variables['PATH']}"
        try:
            done = subprocess.run(
                unshare.split() + own,
                env=variables,
                timeout=DOCUMENT_SECONDS,
                check=False,
            )
        except subprocess.TimeoutExpired:
            print(
                f"{shown(document.path)}: its commands run for more than {DOCUMENT_SECONDS} s"
            )
            return False
        return done.returncode == 0


def programs_given() -> dict[str, Path]:
    programs: dict[str, Path] = {}
    for variable, program in PROGRAMS.items():
        path = shutil.which(os.environ.get(variable, ""))
        if path is None:
            sys.exit(
                f"{variable} must name the program {program}; --links checks links only"
            )
        programs[program] = Path(path).resolve()
    return programs


def main(arguments: list[str]) -> int:
    if arguments[:1] == ["--inside"]:
        return run_inside(Path(arguments[1]), Path(arguments[2]))
    only_links = "--links" in arguments
    programs = {} if only_links else programs_given()
    named = [Path(name).resolve() for name in arguments if name != "--links"]
    documents = [Document.read(path) for path in named or all_documents()]
    problems = [
        line for one in documents for line in (*broken_links(one), *wrong_blocks(one))
    ]
    print("\n".join(problems), end="\n" if problems else "", flush=True)
    failed = len(problems)
    runnable = 0
    for document in documents:
        blocks = [block for block in document.blocks if block.language == "console"]
        if only_links or all(block.is_excused for block in blocks):
            continue
        runnable += 1
        failed += not run_commands(document, programs)
    print(
        f"{len(documents)} documents, the commands of {runnable} run, {failed} problems"
    )
    return min(failed, 1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
