"""Detect secrets by key name, by content, or by an adjacent field that labels them.

Settings are untrusted input, so every pattern in this module must run in linear time.
"""

import functools
import json
import re
from collections.abc import Iterator
from itertools import starmap
from urllib.parse import quote, quote_plus

from configdb_sync.basics.common.jsonvalues import Json

_SECRET_NAME = re.compile(
    # `key` is secret only with a prefix, as in `api_key` or `fernet_keys`. On its own it is too common.
    r"(?<!public)(?<!primary)(?<!foreign)(?<!routing)(?<!sort)(?<!partition)(?<=[^\W_])[_\W]++keys?(?:$|[\W\d]|_\d)"
    r"|(?:auth|ssh|api|access|encryption|signing|master|shared|account|license)keys?(?:$|[\W\d]|_\d)"
    r"|private[_\W]?key|(?:rsa|ssh|ssl|tls|key|cert)[_\W]?private"
    r"|(?<!by)(?<!com)(?<!\bno)pass(?:wd|word|phrase|code)?s?(?:$|[_\W\d])(?!through)"
    r"|password|(?<!\bno)passwd|pwd?(?:$|[_\W\d])"
    r"|secret|token|credential|cookie|psk|cert(?:$|[_\W\d])|certificate|hmac|salt(?:$|[_\W\d])|seed(?:$|[_\W\d])"
    # An SNMP community is a password, and a BGP community is not.
    r"|snmp[_\W]?community|community[_\W]?(?:string|name)|(?<!bgp_)communit(?:y|ies)(?:$|_?r[ow]$|_?\d)"
    # As in Galera's `wsrep_sst_auth`, which holds `user:password`.
    r"|authorization$|(?<=[^\W_])_auth(?:_blob)?$"
    # The MCollective user name is part of the credentials that control every node in every environment.
    r"|^mco_user$"
    # Swift's hash salts have several names. Webhook URLs are secret because anyone who knows the URL can use the
    # webhook.
    r"|hash[_\W]?(?:path[_\W]?)?(?:pre|suf)fix$|pepper$|hook[_\W]?ur[il]s?$",
    re.IGNORECASE,
)
_METADATA_SUFFIX = re.compile(
    r"[_\W](?:provider|source|driver|backend|algorithm|format|expiration|expiry|lifetime|ttl|length)$", re.IGNORECASE
)
"""Matches names that describe a secret but do not contain one, such as `token_provider` and `cert_source`."""
_SECRET_OPTION = re.compile(
    r"/(?:(?:slave_)?connection|transport_url|messaging_urls|backend_argument|replication_device|backup_gcs_proxy_url"
    r"|swift_store_(?:user|config_file)|code)$|^DEFAULT/admin_(?:user|tenant_name)$"
)
"""The options that OpenStack's services declare with ``secret=True``, although their names do not suggest it."""
_DESCRIPTIVE_OPTION = re.compile(
    r"/(?:max|minimum|allow|enable|disable|use|inject)_"
    r"|_(?:file|path|dir|time|duration|days|count|rounds|roles|required|type|subject|attribute|endpoint|auth_url)$"
)
"""Matches options that only mention a secret, such as ``ssl/cert_file`` and ``fernet_tokens/max_active_keys``."""
_CAMEL_CASE_BOUNDARY = re.compile(r"(?<=[a-z0-9])(?=[A-Z])")

_NAME_FIELDS = frozenset({"name", "key", "option", "param", "parameter", "setting", "variable", "type"})
_VALUE_FIELDS = frozenset({"value", "values", "default", "data", "content"})
"""The fields of a mapping such as ``{name: db_password, value: x}``."""
_NAME = re.compile(r"[\w./:-]{1,100}")
_LONG_OPTION = re.compile(r"--[\w-]{1,100}")

_MAY_CONTAIN_SECRET = re.compile(r"[:=>$\s]|eyJ")
"""A fast pre-check that matches every string with an embedded secret, and rules out most single-word settings."""
_ASSIGNMENT = re.compile(
    r"""
    (?<![\w.-]) (?:
        (?P<option>--[\w-]{1,100}+) [ \t]++ (?![-=])                            # --password x
      | (?<=<) (?P<element>[\w.-]{1,100}+) (?= > | \s[^<>]{0,200}+> ) >?  # <password>x
      | (?P<name>[\w.-]{1,100}+) \\*+ ["']? \]? [ \t]*+ (?: => | = | :(?!:|//) )  # "password": "x", password=x
    )
    # The value is not consumed, because it may contain the next name.
    (?= \s{0,100}+ \\{0,8}+
        (?: "(?P<double>[^"\\]{0,200}+) | '(?P<single>[^']{0,200}+) | (?P<bare>[^\s,;&<}]{1,200}+) ) )
    """,
    re.VERBOSE,
)
_NON_VALUES = frozenset({"", "true", "false", "yes", "no", "none", "null", "nil", "undef"})
_URL_CREDENTIALS = re.compile(
    # People leave `/`, `@`, `#`, `?` and spaces in passwords unescaped, so the password ends at the last `@`.
    r"(?P<http>https?)?://(?P<user>[^\s/:\[?#]{0,200}+):(?P<password>(?:(?!://).){1,500})@",
    re.IGNORECASE,
)
_URL_USER = re.compile(r"://(?P<user>[^\s/:@]{1,500}+)@")
_WEB_URL = re.compile(r"https?://[^\s/?\"'<>]*+(?P<target>[^\s\"'<>]*+)", re.IGNORECASE)
_WEBHOOK = re.compile(r"hook|token|secret|integration|notify|trigger|/bot|[?&](?:key|sig|code)=", re.IGNORECASE)
_URL_WORD = re.compile(r"[\w-]{8,}+", re.ASCII)
_RANDOM_WORD = re.compile(r"(?=.*[a-z])(?=.*[A-Z])(?=.*\d)[A-Za-z\d]{20,}")
_PORT = re.compile(r"\d{0,5}(?:[/?#\s,;\"']|$)")
_SECRET_FORMATS = re.compile(
    r"""
    -----BEGIN
    | \bAQ[A-Za-z0-9+/]{36}==                                                   # a Ceph key
    | \$(?:[156y]|2[aby]|apr1)\$[\w./=$]{16}                                    # a password hash
    | \beyJ[\w-]{8,200}+\.eyJ                                                   # a JSON Web Token
    | (?: \b(?:Bearer|r[ow]community6?|requirepass|auth_pass|bindpw|rootpw|IDENTIFIED\ BY)[ \t]++
        | \b(?:mysql|mysqldump|mysqladmin)\b .{0,200}? [ ]-p
        | \b(?:sshpass\b .{0,200}? [ ]-p | ipmitool\b .{0,200}? [ ]-P | snmp[a-z]{3,8}\b .{0,200}? [ ]-c) [ ]?
        | \b(?:curl\b .{0,200}? [ ](?:-u|--user) | stats[ ]auth) [ ] [^\s:]{0,100}+ :
      ) ["']? (?P<secret>[^\s"']{1,200}+)
    """,
    re.VERBOSE,
)

_MIN_TOKEN_LENGTH = 20
_GENERATED_WORD = re.compile(r"(?=[^.\s]{8,200}$)(?:.*?\d[A-Za-z]++\d|(?=.*[A-Z]).*\d)")
_PLAIN_VALUE = re.compile(r"[a-z_-]{0,10}|.{0,5}|[\d.:]{0,15}", re.DOTALL)
"""Matches the common values whose parts are all common too."""
_COMMON_VALUE = re.compile(rf"{_PLAIN_VALUE.pattern}|mcollective|/[\w.-]++/[\w./-]++|\w++://.*+|%\{{.*+", re.DOTALL)
"""Matches common values: words such as ``admin``, numbers, addresses, paths, URLs and Hiera expressions."""


@functools.lru_cache(maxsize=4096)  # the patterns are slow, and all nodes have the same few hundred names
def is_secret_name(name: str) -> bool:
    """Return whether a key name indicates that the key's value, including all nested values, is secret."""
    snake_case_name = _CAMEL_CASE_BOUNDARY.sub("_", name)  # apiKey is api_key
    return _SECRET_NAME.search(snake_case_name) is not None and _METADATA_SUFFIX.search(snake_case_name) is None


def is_secret_option(title: str) -> bool:
    """Return whether a service option, given as ``SECTION/name``, is secret.

    A secret-like section name does not make an option secret. For example, ``keystone_authtoken/auth_uri`` is not
    secret.
    """
    _, _, name = title.rpartition("/")
    return _SECRET_OPTION.search(title) is not None or (is_secret_name(name) and not _DESCRIPTIVE_OPTION.search(title))


def is_generated_word(text: str) -> bool:
    """Return whether a word looks like a generated token rather than a name."""
    return _GENERATED_WORD.match(text) is not None


def may_be_secret(key: str) -> bool:
    """Return whether a mapping key might itself be a secret. If so, hints must not suggest the key."""
    return is_generated_word(key) or next(iter_secrets_in_text(key), None) is not None


def is_distinctive(secret: str) -> bool:
    """Return whether a secret is unusual enough that any other occurrence of the string must be a copy.

    For example, the password ``admin`` is not distinctive, because ``admin`` is also a common user name. If both were
    masked with the same placeholder, anyone who knows the user name could deduce the password.
    """
    return _COMMON_VALUE.fullmatch(secret) is None


def may_repeat_secret(value: Json) -> bool:
    """Return whether a string or a key in a value may contain a secret that ``is_distinctive``."""
    if isinstance(value, dict | list):
        return any(map(may_repeat_secret, [*value, *value.values()] if isinstance(value, dict) else value))
    return isinstance(value, str) and _PLAIN_VALUE.fullmatch(value) is None


def find_labeled_secrets(container: dict[str, Json] | list[Json]) -> set[str]:
    """Return the keys or indexes of the values that are marked as secret by another item in ``container``.

    For example, ``x`` is labeled as secret in ``{name: db_password, value: x}``, ``{secret: true, value: x}`` and
    ``[--password, x]``. List indexes are returned as strings.
    """
    if isinstance(container, list):
        return {str(index + 1) for index, item in enumerate(container) if _is_secret_label(item, _LONG_OPTION)}
    value_keys = {key for key in container if key.lower() in _VALUE_FIELDS}
    labels = (item for key, item in container.items() if key.lower() in _NAME_FIELDS)
    is_labeled = bool(value_keys) and (
        any(_is_secret_label(label, _NAME) for label in labels) or any(starmap(is_secret_flag, container.items()))
    )
    return value_keys if is_labeled else set()


def is_secret_flag(key: str, value: Json) -> bool:
    """Return whether a mapping item is ``secret: true``, the flag that makes Puppet hide a service option's value."""
    return key == "secret" and (value is True or value == "true")


def _is_secret_label(item: Json, syntax: re.Pattern[str]) -> bool:
    return isinstance(item, str) and syntax.fullmatch(item) is not None and is_secret_name(item.lstrip("-"))


def iter_secrets_in_text(text: str) -> Iterator[str]:
    """Yield the secrets embedded in a string, such as a URL, a command line, or JSON, YAML, INI or XML text.

    The string is searched with patterns instead of being parsed, so a result may be only the beginning of a secret. An
    empty string is yielded if the text contains a secret whose value could not be extracted.
    """
    if _MAY_CONTAIN_SECRET.search(text) is None:
        return
    if "@" in text:
        yield from _iter_url_secrets(text)
    if "://" in text:
        yield from _iter_url_tokens(text)
    yield from (match["secret"] or "" for match in _SECRET_FORMATS.finditer(text))
    has_secret_label = has_value_field = False
    for match in _ASSIGNMENT.finditer(text):
        name = (match["option"] or match["element"] or match["name"]).lstrip("-")
        value = match["double"] or match["single"] or match["bare"] or ""
        if is_secret_name(name) and value.lower() not in _NON_VALUES:
            yield value
        has_secret_label |= name.lower() in _NAME_FIELDS and _is_secret_label(value, _NAME)
        has_value_field |= name.lower() in _VALUE_FIELDS
    if has_secret_label and (has_value_field or "</" in text):
        yield ""


def _iter_url_tokens(text: str) -> Iterator[str]:
    """Yield the tokens in the paths and query strings of URLs.

    Project IDs, commit hashes and snapshot names resemble tokens. An all-lowercase or all-uppercase word is therefore
    treated as a token only if the URL looks like a webhook.
    """
    for url in _WEB_URL.finditer(text):
        is_webhook = _WEBHOOK.search(url[0]) is not None
        for word in _URL_WORD.findall(url["target"]):
            is_long_word = len(word) >= _MIN_TOKEN_LENGTH and not word.islower()
            is_random = any(map(_RANDOM_WORD.fullmatch, re.split("[_-]", word)))
            if is_random or (is_webhook and (is_long_word or is_generated_word(word))):
                yield word


def _iter_url_secrets(text: str) -> Iterator[str]:
    for match in _URL_CREDENTIALS.finditer(text):
        # In `http://host:80/a@b`, the text before the `@` looks like credentials, but is a host, a port and a path.
        is_host = match["http"] or "." in match["user"]
        if not (is_host and _PORT.match(match["password"])):
            yield match["password"]
    for match in _URL_USER.finditer(text):
        if len(match["user"]) >= _MIN_TOKEN_LENGTH or is_generated_word(match["user"]):
            yield match["user"]


def list_spellings(secret: str) -> set[str]:
    """Return a secret as it may appear in other text: unchanged, in a URL, in JSON and in YAML."""
    in_json = (json.dumps(secret, ensure_ascii=is_ascii)[1:-1] for is_ascii in (False, True))
    in_url = (encode(secret, safe="", errors="replace") for encode in (quote, quote_plus))
    return {secret, secret.replace("'", "''"), *in_json, *in_url}
