"""Settings with a secret in every form that must be masked, and a way to look for them in a database."""

import base64
import re
import sqlite3
import zlib
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

CANARY = "CANARY"

SECRET_TEXTS = {
    "url": "mysql://nova:{}@10.0.0.1/nova",
    "url_slash": "mysql://u:ab/{}@h/db",
    "url_digits": "mysql://u:12/{}@h/db",
    "url_at": "amqp://u:a@{}@h:5672/",
    "url_colon": "amqp://u:a:{}@h",
    "url_hash": "https://u:a#b?{}@h/",
    "url_space": "ldap://u:a {}@h/",
    "url_mail_user": "smtp://ann@example.com:{}@h",
    "url_no_user": "redis://:{}@h",
    "url_only_user": "https://{}@git.example.com/repo",
    "url_second": "rabbit://h1:5672/ rabbit://u:{}@h2",
    "url_query": "https://h/hook?a=1&access_token={}",
    "url_path": "https://hooks.example.com/services/T01/B02/{}",
    "url_bot": "https://api.example.com/bot123:{}/send",
    "url_signature": "https://h/run?a=1&sig={}",
    "json": '{{"user": "u", "password": "{}"}}',
    "json_escaped": '{{"a": "{{\\"apiKey\\":\\"{}\\"}}"}}',
    "json_list": '{{"fernet_keys": ["{}"]}}',
    "json_pair": '[{{"name": "db_password", "value": "{}"}}]',
    "json_snmp": '{{"snmp": {{"community": "{}"}}}}',
    "yaml": "db:\n  user: u\n  db_pass: {}\n",
    "yaml_block": "secret: |\n  {}\n",
    "ini": "[database]\nadmin_token = {}\n",
    "xml": "<user>u</user><password>{}</password>",
    "xml_typed": '<password encoding="plain">{}</password>',
    "xml_attribute": '<login user="u" passwd="{}"/>',
    "xml_pair": '<property name="db.password">{}</property>',
    "xml_elements": "<name>db.password</name><value>{}</value>",
    "python": "{{u'secret': u'{}'}}",
    "python_item": "conf['password'] = '{}'",
    "ruby": '{{:password=>"{}"}}',
    "puppet": "nova::db::password: {}",
    "option": "tool --user u --os-password {} list",
    "option_equals": "tool --token={}",
    "variable": "OS_PASSWORD={} nova list",
    "mysql": "mysql -u root -p{} nova",
    "curl": "curl -s -u admin:{} http://h/",
    "ipmitool": "ipmitool -H h -U u -P {} power on",
    "snmpd": "rocommunity {} 10.0.0.0/8",
    "header": "Authorization: Basic {}",
    "header_value": "Bearer {}",
    "pem": "-----BEGIN RSA PRIVATE KEY-----\n{}",
    "crypt": "$6$rounds=5000$abcd${}",
}
"""Texts that hold a secret at ``{}``, under names that do not look secret."""


def build_secret_settings(generation: int) -> dict[str, Any]:
    """Return settings in which each secret contains ``CANARY``, and is different in each generation.

    No secret contains another, so each one must be recognized on its own.
    """

    def secret(name: str) -> str:
        return f"{generation}x1{CANARY}{name}Z"

    return {
        "db": {"user": "nova", "password": secret("named"), "pw": CANARY.lower()},
        "texts": {name: text.format(secret(name)) for name, text in SECRET_TEXTS.items()},
        "swift": {"hash_suffix": secret("suffix"), "hashPathPrefix": secret("prefix")},
        "alerts": {"webhook_url": f"https://h/{secret('hook')}"},
        "snmp": {"community": secret("community")},
        "pair": {"name": "db_password", "value": secret("pair")},
        "pairs": [{"name": "debug", "value": "on"}, {"Name": "API_KEY", "Value": secret("pairs")}],
        "argv": ["tool", "--password", secret("argv")],
        "tokens": {secret("key"): "ann"},
        "pools": {f"mysql://u:{secret('url_key')}@h": 1, secret("named"): 2},
        "copies": {"whole": secret("named"), "part": f"log in with {secret('named')}", "of_url": secret("url")},
        "interpolated": {
            "hiera": "%{hiera('db.pw')}",
            "lookup": "say %{lookup('db.pw')}!",
            "alias": "%{alias('db.pw')}",
            "twice": ["%{hiera('interpolated_once')}"],
            "of_pair": "%{hiera('pairs.1.Value')}",
            "by_chance_password": f"a%{{{CANARY}}}b",
            "of_mapping": "db is %{hiera('db')}",
            "%{hiera('db.pw')}": "as a key",
        },
        "interpolated_once": "(%{hiera('db.pw')})",
    }


def iter_cells(database: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the decompressed content of every cell in a database."""
    with closing(sqlite3.connect(database)) as connection:
        tables = [name for (name,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
        for table in tables:
            cursor = connection.execute(f"SELECT * FROM {table}")
            for row in cursor:
                for (column_name, *_), cell in zip(cursor.description, row, strict=True):
                    raw = cell if isinstance(cell, bytes) else str(cell).encode()
                    with suppress(zlib.error):
                        raw = zlib.decompress(raw)
                    yield f"{table}.{column_name}", raw + b"".join(iter_packed_values(raw))


def iter_packed_values(text: bytes) -> Iterator[bytes]:
    """Yield the large values in the JSON text of a record, which are compressed once more."""
    for encoded in re.findall(rb'"packed":"([A-Za-z0-9+/=]+)"', text):
        yield zlib.decompress(base64.b64decode(encoded))
