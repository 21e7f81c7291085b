"""Sends data to nodes without revealing it in their logs.

MCollective logs every request, but no reply. The node therefore creates an *inbox*, which is a private directory in
memory with a random key, and returns the key in its reply. The master uploads the data encrypted with this key. The
script that uses the data removes the inbox, after which the logged upload cannot be decrypted.

The cipher is AES-256 in counter mode, because ``openssl enc`` on the nodes supports no authenticated mode. Messages are
already signed by MCollective, and gzip's checksum detects a damaged upload.
"""

import base64
import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field

lazy from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.remote.agents import Agents, get_agent_error
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, describe_command_failure
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder

MAX_PART_BYTES = 1_500_000
"""The maximum size of one upload, which keeps the whole message below 2 MB."""

_PARENT_DIR = "/var/run/"
_REPLY_PATTERN = re.compile(rb"(?P<path>/[ -~]{,200}/configdb-sync-inbox\.\w{10})\n(?P<key>[A-Za-z0-9+/]{44})\n")


@dataclass(frozen=True)
class _Inbox:
    path: str
    key: bytes = field(repr=False)


def send_to_inboxes(
    agents: Agents, commands: CommandBuilder, uploads: Mapping[str, bytes]
) -> dict[str, str | NodeError]:
    """Send a gzip stream to each node, and return the path of each node's inbox or an error. Raises ``BusError``.

    Pass the path to a script that starts with ``upload.sh``.
    """
    errors: dict[str, NodeError] = {}
    paths, parts = {}, {}
    for node_id, output in agents.run_all(commands.build_command("inbox", commands.root + _PARENT_DIR), list(uploads)):
        inbox = _parse_inbox(node_id, output)
        if isinstance(inbox, NodeError):
            errors[node_id] = inbox
        else:
            paths[node_id], parts[node_id] = inbox.path, _encode_parts(_encrypt(uploads[node_id], inbox.key))
    for number in range(max(map(len, parts.values()), default=0)):
        files = {
            node_id: (f"{paths[node_id]}/part.{number:04}", node_parts[number])
            for node_id, node_parts in parts.items()
            if number < len(node_parts) and node_id not in errors
        }
        errors |= {
            outcome.identity: error for outcome in agents.upload_each(files) if (error := get_agent_error(outcome))
        }
    # If this fails too, a later upload to the node removes the inbox.
    if discards := {node_id: commands.build_command("discard", paths[node_id]) for node_id in errors.keys() & paths}:
        list(agents.run_each(discards))
    return {**paths, **errors}


def _parse_inbox(node_id: str, output: CommandOutput | NodeError) -> _Inbox | NodeError:
    """Return the inbox that ``inbox.sh`` has created, or the reason why there is none."""
    if isinstance(output, NodeError):
        return output
    if failure := describe_command_failure(output):
        return NodeError(failure, node=node_id)
    if match := _REPLY_PATTERN.fullmatch(output.stdout):
        return _Inbox(match["path"].decode("ascii"), match["key"])
    return NodeError("the node's reply is malformed", node=node_id)


def _encrypt(data: bytes, key: bytes) -> bytes:
    """Encrypt ``data`` as ``openssl enc -aes-256-ctr -nosalt -md sha256`` does with the password ``key``.

    The key is random and is used only once, so it needs neither a salt nor a slow derivation.
    """
    aes_key = hashlib.sha256(key).digest()
    initial_counter = hashlib.sha256(aes_key + key).digest()[:16]
    return Cipher(algorithms.AES256(aes_key), modes.CTR(initial_counter)).encryptor().update(data)


def _encode_parts(data: bytes) -> list[bytes]:
    """Return ``data`` as base64, split into parts that each fit in a message.

    The ``uploadfile`` agent is designed for text: it can reject binary content, and the MCollective daemon logs every
    binary byte as an escape sequence.
    """
    text = base64.b64encode(data)
    return [text[offset : offset + MAX_PART_BYTES] for offset in range(0, len(text), MAX_PART_BYTES)]
