"""Transfers large values over one channel, as a grpcio program does. Each key ends with the SHA-256 of its
value, so every reader can check that a value is intact.

    values.py ENDPOINT write PREFIX COUNT BYTES
    values.py ENDPOINT read PREFIX COUNT

It prints a JSON line for each check. Messages are written and read by hand, so that no generated code is needed.
"""

import hashlib
import json
import os
import sys
import threading

import grpc

TIMEOUT = 180
IDENTITY = dict(request_serializer=lambda b: b, response_deserializer=lambda b: b)
OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1)]


def varint(value):
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def field(number, content):
    return varint(number << 3 | 2) + varint(len(content)) + content


def fields(message):
    """Yields the number and content of each field. All fields are varints or bytes."""
    view, at = memoryview(message), 0

    def integer():
        nonlocal at
        value = shift = 0
        while True:
            byte = view[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(view):
        tag = integer()
        content = integer()
        if tag & 7 == 2:
            at += content
            content = view[at - content : at]
        yield tag >> 3, content


def check_intact(prefix, key_value):
    content = dict(fields(key_value))
    key, value = bytes(content[1]), content[5]
    assert key == prefix + digest(value), f"{len(value)} bytes of {key} have the digest {digest(value)}"


def digest(content):
    return hashlib.sha256(content).hexdigest().encode()


def puts(channel, prefix, count, size):
    put = channel.unary_unary("/etcdserverpb.KV/Put", **IDENTITY)
    values = [os.urandom(size) for _ in range(count)]
    calls = [put.future(field(1, prefix + digest(value)) + field(2, value), timeout=TIMEOUT) for value in values]
    for call in calls:
        call.result()


def check_range(channel, prefix, count):
    call = channel.unary_unary("/etcdserverpb.KV/Range", **IDENTITY)
    response = call(field(1, prefix) + field(2, prefix + b"~"), timeout=TIMEOUT)
    found = [content for number, content in fields(response) if number == 2]
    for key_value in found:
        check_intact(prefix, key_value)
    assert len(found) == count, f"{len(found)} of {count} keys"


def check_watch(channel, prefix, count):
    done = threading.Event()

    def outgoing():
        from_first_revision = varint(3 << 3) + varint(1)
        yield field(1, field(1, prefix) + field(2, prefix + b"~") + from_first_revision)
        done.wait(TIMEOUT)

    stream = channel.stream_stream("/etcdserverpb.Watch/Watch", **IDENTITY)(outgoing(), timeout=TIMEOUT)
    seen = 0
    while seen < count:
        for event in (content for number, content in fields(next(stream)) if number == 11):
            check_intact(prefix, dict(fields(event))[2])
            seen += 1
    done.set()
    stream.cancel()
    assert seen == count, f"{seen} of {count} events"


def check_snapshot(channel):
    call = channel.unary_stream("/etcdserverpb.Maintenance/Snapshot", **IDENTITY)
    parts = (dict(fields(part)).get(3, b"") for part in call(b"", timeout=TIMEOUT))
    content = b"".join(parts)
    assert hashlib.sha256(content[:-32]).digest() == content[-32:], f"{len(content)} bytes with a wrong digest"


def report(name, act):
    error = None
    try:
        act()
    except Exception as problem:  # Every kind of failure is a line of the report.
        error = f"{type(problem).__name__}: {problem}"
    print(json.dumps({"name": name, "error": error}), flush=True)


def main():
    endpoint, what, prefix, count = sys.argv[1], sys.argv[2], sys.argv[3].encode(), int(sys.argv[4])
    states = []
    with grpc.insecure_channel(endpoint, options=OPTIONS) as channel:
        channel.subscribe(states.append, try_to_connect=True)
        if what == "write":
            size = int(sys.argv[5])
            report(f"{count} puts of {size} bytes at once", lambda: puts(channel, prefix, count, size))
        else:
            report("a range", lambda: check_range(channel, prefix, count))
            report("a watch from the first revision", lambda: check_watch(channel, prefix, count))
            report("a snapshot", lambda: check_snapshot(channel))

        def connected_once():
            names = [state.name for state in states]
            assert names[-1] == "READY" and names.count("READY") == 1, names

        report("one connection carried it all", connected_once)


main()
