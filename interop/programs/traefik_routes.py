"""Tests that Traefik takes its routes from the store: changes, deletions, and over restarts."""

import contextlib
import signal
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import store
from store import Failure, Store, until


def main(keys: Store, cleanup: contextlib.ExitStack) -> None:
    red, blue = (cleanup.enter_context(serving(name)) for name in ("red", "blue"))
    port, ping_port = store.free_port(), store.free_port()
    command = [
        store.find_program("traefik"),
        # Traefik would ask for newer versions on the internet.
        "--global.checkNewVersion=false",
        "--global.sendAnonymousUsage=false",
        f"--entryPoints.web.address=127.0.0.1:{port}",
        f"--entryPoints.ping.address=127.0.0.1:{ping_port}",
        "--ping=true",
        "--ping.entryPoint=ping",
        "--providers.providersThrottleDuration=100ms",
        "--providers.etcd=true",
        f"--providers.etcd.endpoints=127.0.0.1:{keys.port}",
        "--providers.etcd.rootKey=traefik",
    ]

    def route(path: str, target: str) -> None:
        keys.put(
            {
                "traefik/http/routers/shop/rule": f"Path(`{path}`)",
                "traefik/http/routers/shop/entryPoints/0": "web",
                "traefik/http/routers/shop/service": "shop",
                "traefik/http/services/shop/loadBalancer/servers/0/url": target,
            }
        )

    def get(path: str) -> str:
        return fetch(f"http://127.0.0.1:{port}{path}")

    def restart(how: signal.Signals, old: str, new: str) -> None:
        keys.stop(how)
        if get(old) != "blue":
            raise Failure("the route has ended with the store")
        keys.start()
        route(new, blue)
        until(f"a change after a restart by {how.name} holds", lambda: get(new) == "blue")

    route("/a", red)
    ready = f"http://127.0.0.1:{ping_port}/ping"
    with store.running(command, keys.folder / "traefik.log", lambda: store.responds(ready)):
        until("requests reach the service of the keys", lambda: get("/a") == "red")

        route("/a", blue)
        until("a changed service gets them", lambda: get("/a") == "blue")
        route("/b", blue)
        until("a changed rule holds", lambda: (get("/a"), get("/b")) == ("404", "blue"))
        keys.put({"traefik/http/services/shop/loadBalancer/servers/1/url": red})
        until("a second server gets a part", lambda: {get("/b") for _ in range(4)} == {"red", "blue"})
        keys.delete("traefik/http/services/shop/loadBalancer/servers/1/")
        until("a deleted server gets none", lambda: {get("/b") for _ in range(4)} == {"blue"})

        restart(signal.SIGTERM, "/b", "/c")
        restart(signal.SIGKILL, "/c", "/d")

        keys.delete("traefik/http/routers/")
        until("a deleted router ends the route", lambda: get("/d") == "404")


@contextlib.contextmanager
def serving(name: str) -> Iterator[str]:
    """Runs an HTTP server that responds with its name, and yields its URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Length", str(len(name)))
            self.end_headers()
            self.wfile.write(name.encode())

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def fetch(url: str) -> str:
    """Returns the body of a response, or its status if that is an error."""
    try:
        with urllib.request.urlopen(url, timeout=store.WAIT_SECONDS) as response:
            return str(response.read().decode())
    except urllib.error.HTTPError as error:
        return str(error.code)


if __name__ == "__main__":
    store.main(__doc__, main)
