"""Verifies the tokens that agents present."""

from __future__ import annotations

import hmac
import logging
import re
from functools import lru_cache
from pathlib import Path

from mockdriver.kube.api import KubeApi
from mockdriver.message_text import single_quoted
from mockdriver.runtime import Runtime

AUDIENCE = "mockdriver"
REVIEW_SECONDS = 300
"""A successful TokenReview is cached for at most this long."""

_CACHED_TOKENS = 10_000
_NODE_CLAIM = "authentication.kubernetes.io/node-name"

_log = logging.getLogger("mockdriver")


class Unauthenticated(Exception):
    def __init__(self) -> None:
        super().__init__("the agent's token is missing or invalid; check its --token-file")


class PermissionDenied(Exception):
    """The token is valid, but does not allow this call."""


class TokenFileError(ValueError):
    """A token file is unreadable or malformed."""


def read_token(path: Path) -> str:
    try:
        with path.open(encoding="utf-8-sig", errors="replace") as file:
            token = file.read(8192).strip()
    except OSError as error:
        raise TokenFileError(f"cannot read {path}: {error.strerror}") from None
    if not re.fullmatch(r"[!-~]{1,4096}", token):
        raise TokenFileError(f"{path} must contain 1 to 4,096 ASCII characters without spaces")
    return token


class TokenFile:
    """A token file that can be rotated without a restart.

    The constructor raises TokenFileError if the file is unusable.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._token = read_token(path)
        self._has_warned = False

    def read(self) -> str:
        """Reread the file and return the token.

        If the file is unusable, as it can be in the middle of a rotation, return the previous
        token.
        """
        try:
            if self._path.is_file() or not self._path.exists():  # A pipe can be read only once.
                self._token = read_token(self._path)
                self._has_warned = False
        except (TokenFileError, OSError) as error:
            if not self._has_warned:
                self._has_warned = True
                _log.warning("%s; keeping the previous token until the file has a new one", error)
        return self._token


class Authenticator:
    """This base class accepts every agent, and is used only on loopback."""

    def check(self, token: str, node: str) -> None:
        """Raise Unauthenticated or PermissionDenied unless the token may act for the node."""


class SharedToken(Authenticator):
    """One token for all nodes."""

    def __init__(self, file: TokenFile) -> None:
        self._file = file

    def check(self, token: str, node: str) -> None:
        if not hmac.compare_digest(token.encode(errors="replace"), self._file.read().encode()):
            raise Unauthenticated


class ServiceAccountTokens(Authenticator):
    """Projected tokens of one service account. Each is valid only for the node of its pod."""

    def __init__(self, api: KubeApi, clock: Runtime, account: str) -> None:
        """`account` is NAMESPACE/NAME."""
        self._api = api
        self._clock = clock
        self._user = f"system:serviceaccount:{account.replace('/', ':')}"
        self._cached_review = lru_cache(_CACHED_TOKENS)(self._review)

    def check(self, token: str, node: str) -> None:
        if not token:
            raise Unauthenticated
        # `period` is part of the cache key, so a cached review expires when the period changes. The
        # token's hash shifts the periods, so that the reviews of all nodes do not expire at once.
        period = (self._clock.now() + hash(token) % REVIEW_SECONDS) // REVIEW_SECONDS
        own_node = self._cached_review(token, period)
        if own_node not in (None, node):
            raise PermissionDenied(f"the token is not valid for node {single_quoted(node)}")

    def _review(self, token: str, period: float) -> str | None:
        """Verify a token with a TokenReview, and return the node that the token is bound to.

        Returns None if the token names no node, as is the case before Kubernetes 1.30.
        """
        review = {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenReview",
            "spec": {"token": token, "audiences": [AUDIENCE]},
        }
        path = "/apis/authentication.k8s.io/v1/tokenreviews"
        status = self._api.request("POST", path, review)["status"]
        if not status.get("authenticated") or AUDIENCE not in status.get("audiences", ()):
            raise Unauthenticated
        if status["user"]["username"] != self._user:
            raise PermissionDenied(f"the token does not belong to {self._user}")
        return next(iter(status["user"].get("extra", {}).get(_NODE_CLAIM, ())), None)
