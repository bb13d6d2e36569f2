"""The headers every answer carries, so that a page runs only what this site serves and shows itself in no frame.

Knows nothing of what is answered. `assets.py` puts these headers, with a stricter policy, on static files.
"""

from __future__ import annotations

from django.http import HttpRequest, HttpResponse

from datacenter.middleware import AsyncMiddleware

CONTENT_SECURITY_POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "font-src 'self'; manifest-src 'self'; frame-src 'self'; form-action 'self'; base-uri 'none'; "
    "frame-ancestors 'none'; object-src 'none'"
)
SECURITY_HEADERS = {
    "Content-Security-Policy": CONTENT_SECURITY_POLICY,
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    # Browsers heed this only where they trust the certificate (RFC 6797, 8.1), so a node's own certificate can still be
    # accepted by hand.
    "Strict-Transport-Security": "max-age=15768000",
}


class SecurityHeadersMiddleware(AsyncMiddleware):
    """Adds what is missing; a page that says nothing about caching is not kept by the browser."""

    async def __call__(self, request: HttpRequest) -> HttpResponse:
        response = await self.get_response(request)
        for name, value in SECURITY_HEADERS.items():
            response.headers.setdefault(name, value)
        response.headers.setdefault("Cache-Control", "no-store")
        return response
