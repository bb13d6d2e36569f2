"""Streams the store's history or this node's events to another member, and forwards membership queries.

The daemon verifies the proof (`cluster/control/proof.py`). Errors use the API's envelope."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from typing import TypeVar

from django.http import HttpRequest, HttpResponse, HttpResponseBase, StreamingHttpResponse
from django.views.decorators.csrf import csrf_exempt

from cluster.control.event_requests import PeerEvents
from cluster.control.membership_requests import PeerStanding
from cluster.control.node_requests import Chunk, PeerHistory
from cluster.errors import InvalidInput, PeerError, QuireError
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api import envelope

NODE_HEADER = "Quire-Node"
PROOF_HEADER = "Quire-Proof"
NODE_ID = re.compile(r"[1-9][0-9]{0,9}")
PROOF_LENGTH_MAX = 512
BODY_BYTES_MAX = 256 * 1024
CHUNK_TIMEOUT_S = 30.0


Query = PeerHistory | PeerEvents
Question = TypeVar("Question", bound=PeerHistory | PeerEvents | PeerStanding)


@csrf_exempt  # not called by browsers, and no ticket is used
async def history(request: HttpRequest) -> HttpResponseBase:
    return await _answer(request, PeerHistory)


@csrf_exempt  # as above
async def events(request: HttpRequest) -> HttpResponseBase:
    return await _answer(request, PeerEvents)


async def _answer(request: HttpRequest, kind: type[Query]) -> HttpResponseBase:
    if request.method != "POST":
        return HttpResponse(status=405, headers={"Allow": "POST"})
    try:
        query = _read_query(request, kind)
        # The first piece is fetched before the answer begins, so that a refusal still is one.
        first = await _fetch(query)
    except QuireError as error:
        return envelope.failure("json", error)
    return StreamingHttpResponse(
        _chunks(query, first), content_type="application/octet-stream", headers={"Cache-Control": "no-store"}
    )


@csrf_exempt  # as `history`
async def standing(request: HttpRequest) -> HttpResponseBase:
    if request.method != "POST":
        return HttpResponse(status=405, headers={"Allow": "POST"})
    try:
        status = await gateway.call(_read_query(request, PeerStanding))
    except QuireError as error:
        return envelope.failure("json", error)
    return envelope.success("json", status, None, True)


def _read_query(request: HttpRequest, kind: type[Question]) -> Question:
    node, proof, body = request.headers.get(NODE_HEADER, ""), request.headers.get(PROOF_HEADER, ""), request.body
    if not NODE_ID.fullmatch(node) or not proof or len(proof) > PROOF_LENGTH_MAX or len(body) > BODY_BYTES_MAX:
        raise InvalidInput("The request lacks a valid node ID or proof.")
    return kind(node_id=int(node), proof=Secret(proof), body=body)


async def _fetch(query: Query) -> Chunk:
    return await gateway.call(query, timeout_s=CHUNK_TIMEOUT_S)


async def _chunks(query: Query, piece: Chunk) -> AsyncIterator[bytes]:
    yield piece["chunk"]
    while piece["more"] is not None:
        if piece["more"] <= query.offset:
            raise PeerError("the daemon's history offset did not advance")
        query = type(query)(query.node_id, query.proof, query.body, piece["more"])
        piece = await _fetch(query)
        yield piece["chunk"]
