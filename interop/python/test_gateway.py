"""Tests etcd3gw, OpenStack's client of the JSON gateway. It parses each HTTP chunk as one message."""

import queue
import unittest
from concurrent.futures import ThreadPoolExecutor

from etcd3gw.client import Etcd3Client
from etcd3gw.watch import Watcher

from case import WAIT_SECONDS, shared_server


class Gateway(unittest.TestCase):
    def client(self) -> Etcd3Client:
        client = Etcd3Client(host='127.0.0.1', port=shared_server().port, api_path='/v3/')
        self.addCleanup(client.session.close)
        return client

    def watch(self, prefix: str) -> queue.Queue[dict]:
        """Returns the events of a prefix, from its first write on."""
        events: queue.Queue[dict] = queue.Queue()
        watcher = Watcher(self.client(), f'{prefix}/', events.put, range_end=f'{prefix}0', start_revision=1)
        self.addCleanup(watcher.stop)
        return events

    def test_keys_leases_and_locks(self) -> None:
        client, key = self.client(), self.id()
        lease = client.lease(ttl=60)
        self.assertTrue(client.create(key, 'a', lease=lease))
        self.assertFalse(client.create(key, 'b'))
        self.assertTrue(client.replace(key, 'a', 'c'))
        self.assertEqual(client.get(key), [b'c'])
        self.assertEqual(lease.refresh(), 60)
        lock = client.lock(key)
        self.assertTrue(lock.acquire())
        self.assertFalse(client.lock(key).acquire())
        self.assertTrue(lock.release())

    def test_a_watch_gets_every_event_of_a_burst(self) -> None:
        events = self.watch(self.id())

        def write(writer: int) -> None:
            client = self.client()
            for number in range(100):
                client.put(f'{self.id()}/{writer}-{number}', 'v' * 100)

        with ThreadPoolExecutor(8) as writers:
            list(writers.map(write, range(8)))
        self.assertEqual(len({events.get(timeout=WAIT_SECONDS)['kv']['key'] for _ in range(800)}), 800)

    def test_a_watch_gets_the_past_and_long_values(self) -> None:
        client, sizes = self.client(), [10, 200_000, 1_000_000, 10]
        for size in sizes:
            client.put(f'{self.id()}/k', 'v' * size)
        events = self.watch(self.id())
        self.assertEqual([len(events.get(timeout=WAIT_SECONDS)['kv']['value']) for _ in sizes], sizes)
