"""Who may use a local page."""

import os
import socket
import struct
import subprocess
import sys

import httpx
import pytest
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from pipeline.web import guard, local_page

pytestmark = pytest.mark.skipif(not guard.TABLES[0].is_file(), reason="only Linux names the owner of a connection")

NOBODY = 65534
AS_NOBODY = f"""
import http.client, os, sys
connection = http.client.HTTPConnection(sys.argv[1])
"".encode("idna")  # loads the codec while its file can be read
os.setuid({NOBODY})
connection.request("GET", "/")
print(connection.getresponse().status)
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_another_user_is_refused(serve):
    address = serve(local_page.guarded_application([Route("/", lambda _: PlainTextResponse("the footage"))]))
    assert httpx.get(address, trust_env=False).text == "the footage"
    assert (
        subprocess.check_output([sys.executable, "-c", AS_NOBODY, address.removeprefix("http://")], text=True)
        == "403\n"
    )


def test_only_local_host_names_and_small_bodies_are_accepted(serve, monkeypatch):
    async def echo(request):
        with local_page.reading_request():
            return PlainTextResponse(await request.body())

    monkeypatch.setattr(local_page, "MAX_BODY_BYTES", 3)
    address = serve(local_page.guarded_application([Route("/", echo, methods=["POST"])]))
    with httpx.Client(base_url=address, trust_env=False) as client:
        tunnel = {"host": "localhost:9000", "origin": "http://localhost:9000"}
        assert client.post("/", content=b"abc", headers=tunnel).text == "abc"
        assert client.post("/", content=b"abc", headers={"host": "other.example"}).status_code == 400
        assert client.post("/", content=b"abcd").status_code == 413
        assert "Too Large" in client.post("/", content=iter([b"ab", b"cd"])).text


@pytest.mark.parametrize("reset", [False, True])
def test_a_closed_connection_does_not_count_as_one_of_root(reset):
    with socket.create_server((guard.HOST, 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        accepted, address = listener.accept()
        with accepted:
            assert guard.is_own_user(address, listener.getsockname())
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
            client.close()
            assert not guard.is_own_user(address, listener.getsockname())
