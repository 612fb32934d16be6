"""Keeps numbers in SQLite, and the last one in memcached."""
import json
import socket
import sqlite3
from contextlib import closing


def application(request, respond):
    with closing(sqlite3.connect("/data/notes.db", isolation_level=None)) as database:
        database.execute("create table if not exists notes (number int primary key)")
        if request["REQUEST_METHOD"] == "PUT":
            number = request["PATH_INFO"].lstrip("/")
            with socket.create_connection(("notes-cache", 11211), timeout=3) as cache:
                cache.sendall(f"set last 0 0 {len(number)}\r\n{number}\r\n".encode())
                assert cache.recv(16) == b"STORED\r\n"
            database.execute("insert or ignore into notes values (?)", [number])
        numbers = [number for (number,) in database.execute("select number from notes")]

    respond("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(numbers).encode()]
