"""Tests that CoreDNS answers with the records in the store: addresses, services, texts, leases."""

import contextlib
import json
import signal

import dns.message
import dns.query
import dns.rcode

import store
from store import Store, until

ZONE = "shop.test"
LEASE_SECONDS = 8

# CoreDNS has no defaults that reach other name servers: what is not in the store does not exist.
COREFILE = """{zone}:{port} {{
    bind 127.0.0.1
    etcd {{
        path /skydns
        endpoint {url}
    }}
    errors
}}
"""


def main(keys: Store, cleanup: contextlib.ExitStack) -> None:
    port = store.free_port()
    corefile = keys.folder / "Corefile"
    corefile.write_text(COREFILE.format(zone=ZONE, port=port, url=keys.url))

    def ask(name: str, kind: str = "A") -> set[str]:
        return query(port, name, kind)

    def is_up() -> bool:
        with contextlib.suppress(OSError):
            return bool(ask("web"))
        return False

    def restart(how: signal.Signals, address: str) -> None:
        keys.restart(how)
        keys.put({record("late"): host(address)})
        until(f"a change after a restart by {how.name} holds", lambda: ask("late") == {address})

    keys.put({record("web/a"): host("10.0.0.1")})
    command = [store.find_program("coredns"), "-conf", str(corefile)]
    with store.running(command, keys.folder / "coredns.log", is_up):
        until("a name has the address of its key", lambda: ask("web") == {"10.0.0.1"})
        keys.put({record("web/b"): host("10.0.0.2"), record("web/c"): host("2001:db8::3")})
        until("keys below a name are its addresses", lambda: ask("web") == {"10.0.0.1", "10.0.0.2"})
        until("a single key has a name, too", lambda: ask("b.web") == {"10.0.0.2"})
        until("addresses of IPv6 are kept apart", lambda: ask("web", "AAAA") == {"2001:db8::3"})
        until("an unknown name does not exist", lambda: ask("none") == {"NXDOMAIN"})

        keys.put({record("db/x"): host("10.0.0.9", port=5432, priority=7)})
        until("a service has its port", lambda: ask("db", "SRV") == {f"7 100 5432 x.db.{ZONE}."})
        keys.put({record("note"): json.dumps({"text": "hello"})})
        until("a text is found", lambda: ask("note", "TXT") == {'"hello"'})

        keys.put({record("web/a"): host("10.0.0.7")})
        until("a changed key holds", lambda: ask("web") == {"10.0.0.7", "10.0.0.2"})
        keys.put({record("job/a"): host("10.0.1.1")}, lease=keys.grant(LEASE_SECONDS))
        until("a key with a lease is found", lambda: ask("job") == {"10.0.1.1"})
        until("its name ends with the lease", lambda: ask("job") == {"NXDOMAIN"})

        restart(signal.SIGTERM, "10.0.2.1")
        restart(signal.SIGKILL, "10.0.2.2")

        keys.delete(record("web/"))
        until("a deleted name is gone", lambda: ask("web") == {"NXDOMAIN"})


def record(name: str) -> str:
    """Returns the key for a name of the zone. Its labels stand in reverse order."""
    return "/".join(["/skydns", *reversed(ZONE.split(".")), name])


def host(address: str, **more: int) -> str:
    return json.dumps({"host": address, "ttl": 1, **more})


def query(port: int, name: str, kind: str) -> set[str]:
    """Returns the data of all records in the answer, or the error."""
    question = dns.message.make_query(f"{name}.{ZONE}.", kind)
    response = dns.query.tcp(question, "127.0.0.1", port=port, timeout=store.WAIT_SECONDS)
    if response.rcode() != dns.rcode.NOERROR:
        return {dns.rcode.to_text(response.rcode())}
    return {data.to_text() for records in response.answer for data in records}


if __name__ == "__main__":
    store.main(__doc__, main)
