"""A WSGI app whose /orders needs a dependency. STYLE says which, and how it is called."""

import os
import socket

import psycopg2

STYLE = os.environ["STYLE"]
TIMEOUTS = {} if STYLE == "defaults" else {"connect_timeout": 2, "tcp_user_timeout": 2000}
connections = []


def count_orders():
    if not connections or (connections[0].closed and STYLE != "stubborn"):
        account = {"user": "shop", "password": os.environ["PASSWORD"]}
        connections[:] = [psycopg2.connect(host="primary", **account, **TIMEOUTS)]
        connections[0].autocommit = True
    connections[0].cursor().execute("SELECT count(*) FROM orders")


def app(environ, start_response):
    status = "200 OK"
    try:
        if environ["PATH_INFO"] == "/orders" and STYLE == "resolver":
            socket.gethostbyname("primary")
        elif environ["PATH_INFO"] == "/orders" and STYLE != "idle":
            count_orders()
    except OSError, psycopg2.Error:
        status = "503 Service Unavailable"
    start_response(status, [("Content-Length", "0")])
    return []
