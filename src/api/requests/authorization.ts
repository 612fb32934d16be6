/** Authorization attributes and the errors for denials. */

import { auditPath } from '../../machinery/access/audit-report.ts';
import { nodesGroup } from '../../machinery/access/credentials.ts';
import { alertsPath } from '../../machinery/diagnosis/active-alerts.ts';
import type { PolicyRule } from '../../machinery/kinds/types.ts';
import { mergeEditPath, parseManifestsPath } from '../../machinery/manifests/pasted.ts';
import { certificatesPath, usedByPath } from '../../machinery/objects/data-reports.ts';
import type { FieldRequirement } from '../../machinery/objects/selectors.ts';
import { importPaths } from '../../machinery/pods/imported-images.ts';
import { logSearchPath } from '../../machinery/pods/log-search.ts';
import { retainedLogsPath, retainedTextPath } from '../../machinery/pods/retained-logs.ts';
import { cachedTagPath, imageNodesPath, namedImagePath } from '../../machinery/pods/tag-digests.ts';
import { failure, forbidden, type StatusError } from '../../machinery/values/status.ts';
import { backupKeyPath } from '../../machinery/volumes/backups.ts';
import { volumesPath } from '../../machinery/volumes/volume-report.ts';
import type { User } from './user.ts';

/** Open to all authenticated users: the result is computed with the caller's own permissions. */
export const explainPath = '/kontiki/why';
export const whatIfPath = '/kontiki/what-if';
export const usagePath = '/kontiki/usage';
/** Open like `explainPath`, including its subpaths. */
export const historyPath = '/kontiki/history';
/** Restores also run with the caller's own permissions. */
export const restorationPath = `${historyPath}/restoration`;

/** Their handlers check the caller's permissions in the namespace. */
const imagePaths = new Set(Object.values(importPaths));
const openToGet = new Set([
  ...[explainPath, whatIfPath, usagePath, volumesPath, alertsPath, historyPath, auditPath],
  ...[backupKeyPath, retainedLogsPath, retainedTextPath, logSearchPath, usedByPath, certificatesPath],
]);
const openToPost = new Set([restorationPath, whatIfPath, parseManifestsPath, mergeEditPath]);

export const isOpenToAll = ({ verb, path }: Pick<PathAttributes, 'verb' | 'path'>): boolean =>
  imagePaths.has(path) ||
  (verb === 'post' && openToPost.has(path)) ||
  (verb === 'get' && (openToGet.has(path) || path.startsWith(`${historyPath}/`)));

/** Paths for agents only. */
const agentPaths = new Set([cachedTagPath, imageNodesPath, namedImagePath]);

export const isOpenToAgents = ({ user, verb, path }: PathAttributes): boolean =>
  verb === 'get' && agentPaths.has(path) && user.groups.includes(nodesGroup);

export const mastersGroup = 'system:masters';
export const nodeUserPrefix = 'system:node:';

/** `verb` is Kubernetes' request verb: get, list, watch, create, update, patch, delete, deletecollection, or a special one. */
export interface ResourceAttributes {
  user: User;
  verb: string;
  group: string;
  resource: string;
  subresource?: string;
  namespace?: string;
  name?: string;
  /** The selectors of a list or watch. Undefined selects everything. */
  fieldSelector?: readonly FieldRequirement[];
  /** The list or watch returns only the `networkPart` of each pod. */
  networkOnly?: boolean;
}

export interface PathAttributes {
  user: User;
  verb: string;
  path: string;
}

export interface Decision {
  allowed: boolean;
  /** The reason, if it helps the caller; otherwise empty. */
  reason: string;
}

/** Decides from memory, without I/O. */
export interface Authorizer {
  decide(attributes: ResourceAttributes): Decision;
  decidePath(attributes: PathAttributes): Decision;
  /** The rules that roles give the user, in a namespace and cluster-wide. */
  rulesFor(user: User, namespace: string | undefined): PolicyRule[];
}

/** The node whose agent this user is. */
export function nodeNameOf(user: User): string | undefined {
  if (!user.groups.includes(nodesGroup) || !user.name.startsWith(nodeUserPrefix)) return undefined;
  return user.name.slice(nodeUserPrefix.length);
}

/** A field selector for one name is authorized as a request for that object, so a role can allow watching it alone. */
export function onlyName(requirements: readonly FieldRequirement[]): string | undefined {
  const [only, ...others] = requirements.filter(({ field }) => field === 'metadata.name');
  return only?.operator === '=' && others.length === 0 ? only.value : undefined;
}

/** The namespace in which a request for one object is authorized. A Namespace belongs to itself, as in Kubernetes. */
export function authorizingNamespace(
  object: Pick<ResourceAttributes, 'group' | 'resource' | 'namespace' | 'name'>,
): string | undefined {
  return object.group === '' && object.resource === 'namespaces' ? object.name : object.namespace;
}

/** StatusError 403 unless the authorizer allows it. */
export function requireAccess(
  authorizer: Pick<Authorizer, 'decide'>,
  attributes: ResourceAttributes,
  onDecided?: (decision: Decision) => void,
): void {
  const refusal = accessRefusal(authorizer, attributes, onDecided);
  if (refusal) throw refusal;
}

/** Undefined if the authorizer allows it. */
export function accessRefusal(
  authorizer: Pick<Authorizer, 'decide'>,
  attributes: ResourceAttributes,
  onDecided?: (decision: Decision) => void,
): StatusError | undefined {
  const decision = authorizer.decide(attributes);
  onDecided?.(decision);
  return decision.allowed ? undefined : accessDenied(attributes, decision);
}

/** Undefined if the authorizer allows it. */
export function pathRefusal(
  authorizer: Pick<Authorizer, 'decidePath'>,
  attributes: PathAttributes,
  onDecided?: (decision: Decision) => void,
): StatusError | undefined {
  const decision = authorizer.decidePath(attributes);
  onDecided?.(decision);
  return decision.allowed ? undefined : pathDenied(attributes, decision);
}

function accessDenied(attributes: ResourceAttributes, { reason }: Decision): StatusError {
  const { user, verb, group, resource, subresource, namespace, name } = attributes;
  const full = subresource ? `${resource}/${subresource}` : resource;
  const where = namespace ? `in the namespace ${JSON.stringify(namespace)}` : 'at the cluster scope';
  const why = `User ${JSON.stringify(user.name)} cannot ${verb} resource ${JSON.stringify(full)} in API group ${JSON.stringify(group)} ${where}`;
  return forbidden({ group, resource }, name ?? '', withReason(why, reason));
}

function pathDenied({ user, verb, path }: PathAttributes, { reason }: Decision): StatusError {
  const why = `User ${JSON.stringify(user.name)} cannot ${verb} path ${JSON.stringify(path)}`;
  return failure(403, 'Forbidden', `forbidden: ${withReason(why, reason)}`, {});
}

/** Escapes the caller's input, in case it is rendered as HTML. */
function withReason(why: string, reason: string): string {
  const harmless = why.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return reason === '' ? harmless : `${harmless}: ${reason}`;
}
