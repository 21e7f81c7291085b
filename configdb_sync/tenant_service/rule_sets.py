"""Request handlers for rule sets: the rules that one tool or overrides file manages.

A write is ``override apply --prune`` with the entries from the request body.
"""

from collections.abc import Sequence
from typing import Any

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.file import check_name, convert_document
from configdb_sync.core.overrides.report.managed_rules import ManagedRules, RuleState
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.infrastructure.web.errors import HTTPError, http_error, quote_value
from configdb_sync.infrastructure.web.requests import compute_body_etag
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response
from configdb_sync.tenant_service import rule_representations as bodies
from configdb_sync.tenant_service.errors import explain_invalid_input
from configdb_sync.tenant_service.handlers import build_request_change_info
from configdb_sync.tenant_service.messages import (
    encode_body,
    read_json,
    reject_body,
    respond_with_etag,
    respond_with_view,
)
from configdb_sync.tenant_service.parameters import DeleteRulesQuery, PutRulesQuery
from configdb_sync.tenant_service.polling import cache_etag, read_data_version
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenants.parameters import Query
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.rows import RegistryTransaction

_MAX_AUDITED_KEYS = 100


@cache_etag(read_data_version)
def list_rule_sets(request: Request[Query]) -> ApiResponse:
    """List the rule sets of an environment, including those that overrides files manage."""
    rule_sets = request.context.documents.read_rule_sets(request.environment)
    return respond_with_view(request, bodies.build_list(request.environment, rule_sets))


@cache_etag(read_data_version)
def show_rule_set(request: Request[Query]) -> ApiResponse:
    """Show a rule set with the state of each rule."""
    exists = request.context.documents.has_rule_set(request.environment, request.match.rule_set)
    managed = _read_rule_set(request) if exists else ManagedRules()
    if not managed.statuses:
        raise _build_missing_error(request)
    view = bodies.build_view(request.environment, request.match.rule_set, managed)
    return respond_with_etag(request, _compute_etag(request, managed.rules, view), lambda: encode_body(view))


def put_rule_set(request: Request[PutRulesQuery]) -> ApiResponse:
    """Replace the rules of a set, in one change."""
    body = read_json(request)
    entries = body.get("overrides") if isinstance(body, dict) else None
    if not isinstance(entries, list) or not body.keys() <= {"overrides", "reason"}:
        raise http_error(400, 'the body must be a JSON object with a list of "overrides" and an optional "reason"')
    # A client may send back the entries that it has read.
    for entry in entries:
        if isinstance(entry, dict):
            entry.pop("status", None)
    return _apply(request, entries, body.get("reason"), force=request.query.force)


def delete_rule_set(request: Request[DeleteRulesQuery]) -> ApiResponse:
    """Remove all rules of a set, in one change."""
    reject_body(request)
    return _apply(request, [], request.query.reason, must_exist=True)


def _apply(
    request: Request[Any], entries: Json, reason: Json, *, force: bool = False, must_exist: bool = False
) -> ApiResponse:
    environment_id, name, dry_run = request.environment, request.match.rule_set, request.query.dry_run

    def check_current_rules(rule_set: RuleSet) -> None:
        rules = [rule for rule in rule_set.rules if rule.manager == name]
        # The client may be repeating a deletion that was interrupted.
        removed = (rule for change in rule_set.history if rule_set.unfinished for rule in change.removed)
        if must_exist and not rules and all(rule.manager != name for rule in removed):
            raise _build_missing_error(request)
        _check_preconditions(request, rules)

    with explain_invalid_input(environment_id):
        check_name(name)
        result = request.context.documents.apply_rules(
            environment_id,
            convert_document({"version": 1, "name": name, "overrides": entries}),
            author=request.caller.get_author(request.environ),
            run=request.id,
            reason=reason,
            force=force,
            dry_run=dry_run,
            check=check_current_rules,
        )
    if result.change is not None and not dry_run:
        _add_audit_entry(request, result.change, result.masker)
    if result.errors:
        message = "the rules were stored, but some nodes' effective data is outdated; repeat the request, or run a sync"
        raise http_error(503, message, ("Retry-After", "5")) from result.errors[0]
    # The result has no states for removed rules. A preview can only estimate them, but a write reads them if needed.
    requested = ManagedRules(result.statuses, [State.PENDING] if dry_run and result.value_changes else [])
    is_complete = dry_run or requested.state is RuleState.PENDING
    view = bodies.build_view(environment_id, name, requested if is_complete else _read_rule_set(request))
    response = json_response(bodies.build_change(view, result, dry_run=dry_run))
    if view.overrides and not dry_run:
        response.set_etag(_compute_etag(request, requested.rules, view))
    return response


def _read_rule_set(request: Request[Any]) -> ManagedRules:
    name = request.match.rule_set
    return request.context.documents.read_rule_sets(request.environment, name).get(name, ManagedRules())


def _build_missing_error(request: Request[Any]) -> HTTPError:
    return http_error(404, f"environment {request.environment} has no rule set {quote_value(request.match.rule_set)}")


def _compute_etag(request: Request[Any], rules: Sequence[Rule], view: bodies.RuleSetView) -> str:
    """Return an ETag that consists of the version of the rules and a digest of the response, including the states.

    If-None-Match compares the whole ETag, so that a polling tool sees a new state. A write compares only the version,
    so that a sync does not make it fail.
    """
    version = request.context.documents.compute_rules_version(rules)
    return f"{version}-{compute_body_etag(encode_body(view))[:20]}"


def _check_preconditions(request: Request[Any], rules: Sequence[Rule]) -> None:
    """Raise ``HTTPError`` 412 unless the set's current ``rules`` satisfy the request's conditions."""
    conditions, version = request.conditions, request.context.documents.compute_rules_version(rules)
    headers = filter(None, (conditions.match, conditions.none_match))
    sent_etags = [etag for header in headers for etag in header.as_set(include_weak=True)]
    current_etags = [etag for etag in sent_etags if rules and etag.partition("-")[0] == version]
    if not conditions.are_met(*current_etags, exists=bool(rules)):
        raise http_error(412, "the rule set does not satisfy If-Match or If-None-Match; read it again")


def _add_audit_entry(request: Request[Any], change: Change, masker: Masker) -> None:
    """Record a change in the audit trail of the environment's home tenant.

    The audit trail outlives a purge, so the values are left to the history entry that it refers to.
    """
    registry = request.context.registry
    home_tenant = registry.find_home_tenant(request.environment)
    if home_tenant is None:
        return
    path = ResourcePath(home_tenant.id, request.environment)
    keys = [format_key(masker.mask_path(key)) for key in change.keys]
    details = {"keys": keys[:_MAX_AUDITED_KEYS], "key_count": len(keys), "reason": change.reason}

    def add_entry(transaction: RegistryTransaction) -> None:
        transaction.add_audit_entry(
            path.tenant, path.relative, "rules", name=request.match.rule_set, change=change.revision, **details
        )

    registry.write(build_request_change_info(request), add_entry)
