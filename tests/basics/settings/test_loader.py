"""Loading of settings, with the origin of each value."""

import re
from pathlib import Path

import pytest

from configdb_sync.basics.settings.loader import NON_SETTING_VARIABLES, PARSERS, SettingsLayer, read_settings
from configdb_sync.errors import SettingsError


@pytest.fixture
def settings_file(tmp_path: Path) -> Path:
    path = tmp_path / "settings.yaml"
    path.touch(mode=0o600)
    return path


def test_precedence_is_flags_variables_file_defaults(settings_file: Path) -> None:
    settings_file.write_text("tenant: from-file\nparallel: 2\nunsafe_share: 0.9\n")
    environ = {"CONFIGDB_SYNC_TENANT": "from-variable", "CONFIGDB_SYNC_PARALLEL": "3"}
    settings = read_settings({"tenant": "from-flag", "parallel": None}, environ, settings_file)
    assert settings.tenant == "from-flag"
    assert settings.parallel == 3
    assert settings.unsafe_share == 0.9
    assert settings.configdb == "embedded"
    assert settings.origins["tenant"] == "--tenant"
    assert settings.origins["parallel"] == "CONFIGDB_SYNC_PARALLEL"
    assert settings.origins["unsafe_share"] == str(settings_file)
    assert settings.origins["configdb"] == "default"
    assert set(settings.origins) == set(PARSERS)


def test_levels_and_lists_are_parsed() -> None:
    settings = read_settings({"levels": "cluster=%{deployment_id}, nodes=%{uid}", "data_sources": "a,-b"}, {})
    assert settings.levels == (("cluster", "%{deployment_id}"), ("nodes", "%{uid}"))
    assert settings.data_sources == ("a", "-b")
    assert read_settings({"failure_policy": "none"}, {}).failure_policy == ()
    assert read_settings({"failure_policy": "post, ready"}, {}).failure_policy == ("post", "ready")


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("parallel", "0", "1 to 64"),
        ("parallel", "many", "1 to 64"),
        ("unsafe_share", "2", "0 to 1"),
        ("unsafe_share", "nan", "0 to 1"),
        ("levels", "nodes", "outermost first"),
        ("levels", "nodes=a,nodes=b", "outermost first"),
        ("tenant", "a/b", "without a slash"),
        ("tenant", "x" * 256, "255"),
        ("configdb_insecure", "maybe", "true or false"),
        ("time_limit", "0", "1 to 86400"),
        ("failure_policy", "deploying,everything", "'deploying', 'ready', 'configdb', 'post', or 'none'"),
        ("failure_policy", "none,post", "'none' by itself"),
        ("keep_runs", "0", "1 to 100000"),
    ],
)
def test_invalid_value_error_names_the_origin_and_the_valid_values(name: str, value: str, expected: str) -> None:
    with pytest.raises(SettingsError) as exc_info:
        read_settings({}, {f"CONFIGDB_SYNC_{name.upper()}": value})
    assert f"CONFIGDB_SYNC_{name.upper()}" in str(exc_info.value)
    assert expected in str(exc_info.value)


def test_invalid_settings_files_are_rejected(settings_file: Path) -> None:
    settings_file.write_text("tennant: x\n")
    with pytest.raises(SettingsError, match=r"tennant.*valid names.*tenant"):
        read_settings({}, {}, settings_file)
    settings_file.write_text("- a\n")
    with pytest.raises(SettingsError, match="not a mapping"):
        read_settings({}, {}, settings_file)
    settings_file.write_text("a: [\n")
    with pytest.raises(SettingsError, match="invalid YAML at line"):
        read_settings({}, {}, settings_file)
    for text in ("tenant: 2026-13-45\n", "[" * 1000):
        settings_file.write_text(text)
        with pytest.raises(SettingsError, match="invalid YAML"):
            read_settings({}, {}, settings_file)
    settings_file.chmod(0o644)
    with pytest.raises(SettingsError, match="chmod 0600"):
        read_settings({}, {}, settings_file)
    with pytest.raises(SettingsError, match=r"cannot read.*--settings"):
        read_settings({}, {}, settings_file.with_name("none"))
    settings_file.write_text("")
    settings_file.chmod(0o600)
    assert read_settings({}, {}, settings_file).tenant == "admin"


def test_extra_layers_override_defaults_but_not_the_file(settings_file: Path) -> None:
    settings_file.write_text("tenant: from-file\n")
    layers = [
        SettingsLayer("first", {"tenant": "a", "parallel": 2}),
        SettingsLayer("second", {"parallel": 3, "keep_runs": 7}),
    ]
    settings = read_settings({}, {}, settings_file, layers)
    assert (settings.tenant, settings.parallel, settings.keep_runs, settings.wait) == ("from-file", 2, 7, 240)
    assert (settings.origins["parallel"], settings.origins["keep_runs"]) == ("first", "second")


PLUGIN_LAYER = SettingsLayer(
    "ui", {}, {"OS_AUTH_URL": "http://ui:5000", "OS_USERNAME": "lcm", "OS_PASSWORD": "in-clear"}
)


def test_settings_file_can_supply_only_the_password(settings_file: Path) -> None:
    settings_file.write_text("login:\n  password: CANARY\n")
    settings = read_settings({}, {}, settings_file, [PLUGIN_LAYER])
    assert settings.login == {**PLUGIN_LAYER.login, "OS_PASSWORD": "CANARY"}
    assert settings.login_origins == {"OS_AUTH_URL": "ui", "OS_USERNAME": "ui", "OS_PASSWORD": str(settings_file)}
    assert "CANARY" not in repr(settings)


def test_source_that_sets_the_keystone_url_disables_logins_of_lower_precedence(settings_file: Path) -> None:
    settings_file.write_text("login:\n  auth_url: http://file:5000\n  username: me\n")
    assert read_settings({}, {}, settings_file, [PLUGIN_LAYER]).login == {
        "OS_AUTH_URL": "http://file:5000",
        "OS_USERNAME": "me",
    }
    cloud_environ = {"OS_CLOUD": "mine", "OS_REGION_NAME": "r", "HOME": "/x"}
    assert read_settings({}, cloud_environ, settings_file, [PLUGIN_LAYER]).login == {
        "OS_CLOUD": "mine",
        "OS_REGION_NAME": "r",
    }
    settings = read_settings({}, {"OS_USERNAME": "you"}, settings_file, [PLUGIN_LAYER])
    assert settings.login == {"OS_AUTH_URL": "http://file:5000", "OS_USERNAME": "you"}


@pytest.mark.parametrize("text", ["login: CANARY", "login: {passwort: CANARY}", "login: [CANARY]"])
def test_invalid_login_is_rejected_and_not_shown(settings_file: Path, text: str) -> None:
    settings_file.write_text(text)
    with pytest.raises(SettingsError, match=r"invalid 'login' section.*password") as exc_info:
        read_settings({}, {}, settings_file)
    assert "CANARY" not in str(exc_info.value)


@pytest.mark.parametrize(
    ("variable", "suggestion"),
    [
        ("CONFIGDB_SYNC_TENNANT", "CONFIGDB_SYNC_TENANT"),
        ("CONFIGDB_SYNC_DATASOURCES", "CONFIGDB_SYNC_DATA_SOURCES"),
        ("CONFIGDB_SYNC_SETTING", "CONFIGDB_SYNC_SETTINGS"),
    ],
)
def test_misspelled_variable_gets_a_suggestion(variable: str, suggestion: str) -> None:
    with pytest.raises(SettingsError, match=rf"{variable}'.*did you mean {suggestion}") as exc_info:
        read_settings({}, {variable: "CANARY"})
    assert "CANARY" not in str(exc_info.value)
    assert "FAILPOINT" not in str(exc_info.value), "internal variables are not suggested"


def test_unrelated_variables_are_ignored() -> None:
    assert read_settings({}, {"CONFIGDB_SYNCER": "x", "OS_IMAGE_API_VERSION": "2", "configdb_sync_x": "y"}).origins


@pytest.mark.slow
def test_every_variable_mentioned_in_the_repository_is_accepted() -> None:
    root = Path(__file__).resolve().parents[3]
    directories = ("configdb_sync", "deployment_scripts", "docs", "script", "services", "tests", "benchmarks", ".ci")
    files = [path for directory in directories for path in (root / directory).rglob("*") if path.is_file()]
    files = [path for path in files if path.parent.name != "__pycache__"]
    files += [path for path in root.iterdir() if path.is_file()]
    texts = [path.read_text(encoding="utf-8", errors="replace") for path in files if path != Path(__file__)]
    variables = {name for text in texts for name in re.findall(r"(?<!_)CONFIGDB_SYNC_[A-Z0-9_]*[A-Z0-9]", text)}
    assert len(variables) > 20
    read_settings({}, dict.fromkeys(variables & {f"CONFIGDB_SYNC_{name}" for name in NON_SETTING_VARIABLES}, "x"))
    assert variables <= {f"CONFIGDB_SYNC_{name}" for name in {*NON_SETTING_VARIABLES, *map(str.upper, PARSERS)}}


def test_misspelled_setting_gets_a_suggestion(settings_file: Path) -> None:
    settings_file.write_text("data_source: [nova]\n")
    with pytest.raises(SettingsError, match=r"unknown setting 'data_source'.*did you mean data_sources"):
        read_settings({}, {}, settings_file)


@pytest.mark.parametrize(
    "text", ["tenant: a\nparallel: 2\ntenant: b\n", "login:\n  username: a\n  username: b\n", '"tenant": a\ntenant: b']
)
def test_duplicate_setting_is_rejected(settings_file: Path, text: str) -> None:
    """YAML would silently use the last one."""
    settings_file.write_text(text)
    with pytest.raises(SettingsError, match=r"at line [234], .* duplicate key"):
        read_settings({}, {}, settings_file)


@pytest.mark.parametrize("name", ["configdb_ca", "nailgun_ca"])
def test_ca_file_must_exist_and_contain_certificates(tmp_path: Path, name: str) -> None:
    path = tmp_path / "ca.pem"
    settings = read_settings({name: str(path)}, {})
    with pytest.raises(
        SettingsError, match=rf"--{name.replace('_', '-')}: '{name}' points to {path}, which is not a file"
    ):
        settings.get_ca_file(name)
    path.write_text("CANARY")
    with pytest.raises(SettingsError, match=rf"'{name}' file {path}.*PEM") as exc_info:
        settings.get_ca_file(name)
    assert "CANARY" not in str(exc_info.value)
    assert read_settings({}, {}).get_ca_file(name) is None


@pytest.mark.parametrize("name", ["OS_CACERT", "OS_CLIENT_CONFIG_FILE"])
def test_files_in_the_login_must_exist(tmp_path: Path, settings_file: Path, name: str) -> None:
    settings_file.write_text(
        f"login: {{{name.removeprefix('OS_').lower()}: {tmp_path}/none, auth_url: 'http://k:5000'}}"
    )
    for settings, origin in (
        (read_settings({}, {name: f"{tmp_path}/none"}), "environment"),
        (read_settings({}, {}, settings_file), str(settings_file)),
        (read_settings({}, {}, None, [SettingsLayer("ui", {}, {name: f"{tmp_path}/none"})]), "ui"),
    ):
        with pytest.raises(SettingsError, match=rf"{origin}: '{name}' points to {tmp_path}/none, which is not a file"):
            settings.validate_login()
