"""HTTP connection features: keep-alive, pipelining and 100 Continue."""

from tests.infrastructure.web.servers import Server, parse_responses


def test_pipelined_requests_are_handled_in_order(server: Server) -> None:
    chunked_headers = ("Transfer-Encoding: chunked", "Content-Type: application/json")
    requests = b"".join(
        [
            server.build_head("GET", server.path),
            server.build_head("PUT", "/nowhere", "Content-Length: 2") + b"{}",
            server.build_head("PUT", "/nowhere", *chunked_headers) + b"2\r\n{}\r\n0\r\n\r\n",
            server.build_head("PUT", "/nowhere", "Content-Length: 100000") + bytes(100_000),
            server.build_head("GET", server.path),
            server.build_head("GET", "/nowhere", "Connection: close"),
        ]
    )
    assert [response.status for response in parse_responses(server.exchange(requests))] == [
        200,
        404,
        404,
        404,
        200,
        404,
    ]


def test_requests_sent_byte_by_byte_share_a_connection(server: Server) -> None:
    with server.connect() as connection:
        file = connection.makefile("rb")
        for _ in range(3):
            for byte in server.build_head("HEAD", server.path):
                connection.sendall(bytes([byte]))
            assert file.readline().split()[1] in {b"200", b"204"}
            while file.readline() != b"\r\n":
                pass


def test_100_continue_is_sent_only_for_an_acceptable_body_size(server: Server) -> None:
    """See RFC 9110 10.1.1."""
    headers = ("Expect: 100-continue", "Connection: close", "Content-Type: application/json")
    with server.connect() as connection:
        connection.sendall(server.build_head("PUT", "/nowhere", *headers, "Content-Length: 2"))
        assert connection.recv(100).startswith(b"HTTP/1.1 100 ")
        connection.sendall(b"{}")
        assert connection.recv(100).startswith(b"HTTP/1.1 404 ")
    with server.connect() as connection:
        connection.sendall(server.build_head("PUT", "/nowhere", *headers, "Content-Length: 999999999"))
        assert connection.recv(100).startswith(b"HTTP/1.1 4")
