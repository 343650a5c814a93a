"""Reads the events of python_client.rs from the node in the first argument."""

import sys

from kurrentdbclient import CaughtUp, Checkpoint, KurrentDBClient, exceptions

client = KurrentDBClient(f"kurrentdb://{sys.argv[1]}?tls=false&defaultDeadline=60")


def error_of(stream: str) -> str:
    """Returns the name of the exception from reading a stream."""
    try:
        client.get_stream(stream)
    except exceptions.KurrentDBClientError as error:
        return type(error).__name__
    return "none"


placed, paid = client.get_stream("order-1")
assert (placed.type, paid.type, paid.stream_position, paid.data) == ("Placed", "Paid", 1, b"{}")
assert paid.recorded_at is not None
assert client.get_stream("order-1", backwards=True, limit=1)[0].id == paid.id
(resolved,) = client.get_stream("$ce-order", resolve_links=True)
assert (resolved.id, resolved.link.stream_name) == (paid.id, "$ce-order")
assert (error_of("missing"), error_of("private")) == ("NotFoundError", "AccessDeniedError")

with client.subscribe_to_all(
    commit_position=placed.commit_position,
    filter_include=["order-"],
    filter_by_stream_name=True,
    filter_by_prefix=True,
    include_checkpoints=True,
    include_caught_up=True,
    timeout=60,
) as subscription:
    assert next(subscription).id == paid.id
    assert isinstance(next(subscription), Checkpoint)
    assert isinstance(next(subscription), CaughtUp)
client.close()
