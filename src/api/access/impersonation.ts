/**
 * Impersonation by the Impersonate-User, -Group, -Uid and -Extra-* headers. The caller needs either the verb `impersonate` on
 * each value, or the permissions of a constrained mode below, which cover only certain requests.
 */

import type { IncomingHttpHeaders } from 'node:http';
import { unescaped } from '../../lib/text/escapes.ts';
import { authenticatedGroup, nodesGroup } from '../../machinery/access/credentials.ts';
import { isDns1123Subdomain } from '../../machinery/values/names.ts';
import { internalError, type StatusError } from '../../machinery/values/status.ts';
import {
  type Authorizer,
  accessRefusal,
  mastersGroup,
  nodeUserPrefix,
  type PathAttributes,
  pathRefusal,
  type ResourceAttributes,
} from '../requests/authorization.ts';
import { textOfHeader } from '../requests/header-text.ts';
import type { User } from '../requests/user.ts';
import { anonymous } from '../requests/user.ts';
import { serviceAccountGroups } from './tokens/service-account-tokens.ts';

const extraPrefix = 'impersonate-extra-';
const accountPattern = /^system:serviceaccount:([^:]+):([^:]+)$/;
const authentication = 'authentication.k8s.io';
const callersNode = 'authentication.kubernetes.io/node-name';

type DistinctHeaders = Record<string, string[]>;

/** The impersonated request. */
export type RequestAttributes = Omit<ResourceAttributes, 'user'> | Omit<PathAttributes, 'user'>;

export interface Impersonated {
  user: User;
  /** The verb that allowed it, for constrained impersonation. */
  constraint?: string;
}

/** The parsed headers. */
interface ImpersonationTarget {
  name: string;
  groups: string[];
  uid: string;
  extra: Record<string, string[]>;
  node?: string | undefined;
  account?: { namespace: string; name: string } | undefined;
}

interface Mode {
  name: string;
  /** Per-node agents need not name the node in their role. */
  anyNode?: true;
  suits(wanted: ImpersonationTarget, caller: User): boolean;
}

const onlyNamed = ({ groups, uid, extra }: ImpersonationTarget) =>
  groups.length === 0 && uid === '' && Object.keys(extra).length === 0;

const modes: Mode[] = [
  {
    name: 'associated-node',
    anyNode: true,
    suits: (wanted, caller) =>
      onlyNamed(wanted) &&
      wanted.node !== undefined &&
      accountPattern.test(caller.name) &&
      caller.extra?.[callersNode]?.join() === wanted.node,
  },
  { name: 'arbitrary-node', suits: (wanted) => onlyNamed(wanted) && wanted.node !== undefined },
  { name: 'serviceaccount', suits: (wanted) => onlyNamed(wanted) && wanted.account !== undefined },
  { name: 'user-info', suits: ({ node, account }) => node === undefined && !account },
];

/** The user that the request runs as. StatusError 403 when `caller` may not impersonate them. */
export function impersonated(
  caller: User,
  rawHeaders: readonly string[],
  requested: () => RequestAttributes,
  authorizer: Authorizer,
): Impersonated {
  const wanted = wantedBy(distinct(rawHeaders));
  if (!wanted) return { user: caller };
  const refusals = (verb: string, group: string, anyNode?: true) =>
    partsOf(wanted, group, anyNode).map((part) => () => accessRefusal(authorizer, { ...part, user: caller, verb }));
  // If a mode allows the request but not the user, report that. Otherwise report the missing `impersonate` permission.
  let constrainedRefusal: StatusError | undefined;
  for (const { name, anyNode } of modes.filter((mode) => mode.suits(wanted, caller))) {
    if (onRequestRefusal(authorizer, caller, requested(), `impersonate-on:${name}:`)) continue;
    const constraint = `impersonate:${name}`;
    const missing = first([
      ...wanted.groups.map((group) => () => forbiddenGroupError(caller, constraint, group)),
      ...refusals(constraint, authentication, anyNode),
    ]);
    if (!missing) return { user: { ...actingAs(wanted, true), impersonatedBy: caller }, constraint };
    constrainedRefusal ??= missing;
  }
  const refusal = first(refusals('impersonate', ''));
  if (refusal) throw constrainedRefusal ?? refusal;
  return { user: { ...actingAs(wanted), impersonatedBy: caller } };
}

function first(checks: (() => StatusError | undefined)[]): StatusError | undefined {
  for (const check of checks) {
    const refusal = check();
    if (refusal) return refusal;
  }
  return undefined;
}

function onRequestRefusal(
  authorizer: Authorizer,
  user: User,
  request: RequestAttributes,
  prefix: string,
): StatusError | undefined {
  const verb = `${prefix}${request.verb}`;
  return 'path' in request
    ? pathRefusal(authorizer, { ...request, user, verb })
    : accessRefusal(authorizer, { ...request, user, verb });
}

/** Constrained impersonation cannot grant system:masters. */
function forbiddenGroupError(user: User, verb: string, group: string): StatusError | undefined {
  const refuse = (reason: string) =>
    accessRefusal(
      { decide: () => ({ allowed: false, reason }) },
      { user, verb, group: authentication, resource: 'groups', name: group },
    );
  if (group === mastersGroup) return refuse(`impersonating the ${mastersGroup} group is not allowed`);
  return group === '' ? refuse('impersonating the empty string group is not allowed') : undefined;
}

/** The attributes to authorize, one by one. Constrained permissions have an API group. */
function partsOf(wanted: ImpersonationTarget, group: string, anyNode?: true): Omit<ResourceAttributes, 'user' | 'verb'>[] {
  const { name, node, account, groups, uid, extra } = wanted;
  const who =
    group !== '' && node !== undefined
      ? { group, resource: 'nodes', name: anyNode ? '*' : node }
      : account
        ? { group, resource: 'serviceaccounts', ...account }
        : { group, resource: 'users', name };
  return [
    who,
    ...groups.map((each) => ({ group, resource: 'groups', name: each })),
    ...Object.entries(extra).flatMap(([subresource, values]) =>
      values.map((value) => ({ group: authentication, resource: 'userextras', subresource, name: value })),
    ),
    ...(uid === '' ? [] : [{ group: authentication, resource: 'uids', name: uid }]),
  ];
}

function actingAs({ name, groups, uid, extra, node, account }: ImpersonationTarget, constrained = false): User {
  const ofNode = constrained && node !== undefined ? [nodesGroup] : groups;
  const own = groups.length > 0 || !account ? ofNode : serviceAccountGroups(account.namespace);
  // Add no group if the caller already names an authenticated or anonymous one.
  const hasAuthGroup = own.some((group) => group === authenticatedGroup || anonymous.groups.includes(group));
  const everybody = name === anonymous.name ? anonymous.groups : hasAuthGroup ? [] : [authenticatedGroup];
  return { name, groups: [...new Set([...own, ...everybody])], ...(uid ? { uid } : {}), extra };
}

function wantedBy(headers: DistinctHeaders): ImpersonationTarget | undefined {
  const name = headers['impersonate-user']?.[0] ?? '';
  const groups = headers['impersonate-group'] ?? [];
  const uid = headers['impersonate-uid']?.[0] ?? '';
  const extra = extraOf(headers);
  if (name === '') {
    const others = groups.length > 0 || uid !== '' || Object.keys(extra).length > 0;
    if (others) throw internalError('requested to impersonate groups, uid or extra without impersonating a user');
    return undefined;
  }
  const [, namespace, account] = accountPattern.exec(name) ?? [];
  const node = name.startsWith(nodeUserPrefix) ? name.slice(nodeUserPrefix.length) : undefined;
  return {
    name,
    groups,
    uid,
    extra,
    ...(node !== undefined && isDns1123Subdomain(node).length === 0 && { node }),
    ...(namespace && account && { account: { namespace, name: account } }),
  };
}

/** Takes alternating names and values, as Node.js has them before it joins repeated headers. */
function distinct(rawHeaders: readonly string[]): DistinctHeaders {
  const headers: DistinctHeaders = {};
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    const name = rawHeaders[i]?.toLowerCase() ?? '';
    headers[name] = [...(headers[name] ?? []), textOfHeader(rawHeaders[i + 1] ?? '')];
  }
  return headers;
}

function extraOf(headers: DistinctHeaders): Record<string, string[]> {
  const extra: Record<string, string[]> = {};
  for (const [header, values] of Object.entries(headers)) {
    if (header.startsWith(extraPrefix)) extra[unescaped(header.slice(extraPrefix.length))] = values;
  }
  return extra;
}

/** A fast check, so that ordinary requests skip impersonation. */
export function impersonates(headers: IncomingHttpHeaders): boolean {
  return Object.keys(headers).some((header) => header.startsWith('impersonate-'));
}
