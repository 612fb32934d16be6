/** The problems of an Ingress or route that the caller may see. */

import { type Advice, remedy } from '../../machinery/diagnosis/advice.ts';
import type { KubeObject, Secret } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isReason } from '../../machinery/values/status.ts';
import { listed } from '../../machinery/values/words.ts';
import type { RoutingError } from '../../routing/errors.ts';
import type { FindSecret } from '../../routing/finders.ts';
import { type Cause, invalidRoute, type RoutingProblem } from '../../routing/problems.ts';
import { type Explanation, fixesOf } from '../explanation.ts';
import type { Sources } from '../sources.ts';

export interface ReadSecrets {
  find: FindSecret;
  /** Unreadable Secrets, as `NAMESPACE/NAME`. The caller may not even know whether they exist. */
  unread: ReadonlySet<string>;
}

/** `keys`: the Secrets that a server needs, as `NAMESPACE/NAME`. */
export async function readSecrets(keys: readonly string[], sources: Sources): Promise<ReadSecrets> {
  const found = new Map<string, Secret>();
  const unread = new Set<string>();
  for (const key of new Set(keys)) {
    const [namespace = '', name = ''] = key.split('/');
    try {
      found.set(key, await sources.get(r.secrets, namespace, name));
    } catch (error) {
      if (isReason(error, 'Forbidden')) unread.add(key);
      else if (!isReason(error, 'NotFound')) throw error;
    }
  }
  return { find: (namespace, name) => found.get(`${namespace}/${name}`), unread };
}

/** Problems that affect only one Service's clients, by Service. */
export type OfServices = Record<string, string[]>;

export interface KnownProblems extends Required<Pick<Explanation, 'why' | 'fixes' | 'causes'>>, Pick<Explanation, 'notes'> {
  ofServices: OfServices;
  /** Checks that require further permissions. */
  open: string[];
  /** All requests may be denied. */
  isPerhapsClosed: boolean;
}

const causeCodes = {
  certificate: 'certificate-unusable',
  visitors: 'credentials-unusable',
  service: 'object-missing',
  port: 'service-port-missing',
} as const;

/** With these, requests fail, also if the problem has no `cause`. */
const closingReasons = ['AccessClosed', 'SignInMissing', 'BackendMissing', invalidRoute];

export function knownProblems(problems: readonly RoutingProblem[], { unread }: ReadSecrets): KnownProblems {
  const unreadOf = ({ cause }: RoutingProblem) => secretsOf(cause).filter((key) => unread.has(key));
  const known = problems.filter((one) => unreadOf(one).length === 0);
  const hidden = problems.filter((one) => !known.includes(one));
  const open = hidden.map((one) => {
    const secrets = listed(unreadOf(one));
    return one.cause?.type === 'certificate'
      ? `its certificate is in the Secret ${secrets}, which you have no permission to read: if it is invalid, clients get a self-signed one`
      : `its authentication settings are in Secrets that you have no permission to read; if they are invalid, all clients are denied: ${secrets}`;
  });
  return {
    why: known.map(({ message }) => message),
    ofServices: groupedByService(known.map(({ cause, message }) => ({ service: serviceOf(cause), why: message }))),
    fixes: known.flatMap(({ cause }) => fixOf(cause)),
    causes: known.flatMap(({ reason, cause, message }): KnownProblems['causes'] => {
      if (cause) return [{ code: causeCodes[cause.type], why: message, fix: fixOf(cause)[0] }];
      return closingReasons.includes(reason) ? [{ code: 'route-closed', why: message }] : [];
    }),
    open: [...new Set(open)],
    isPerhapsClosed: hidden.some(({ cause }) => cause?.type === 'visitors'),
  };
}

export function withCauses(known: KnownProblems, more: KnownProblems['causes']): KnownProblems {
  const why = [...known.why, ...more.map(({ why }) => why)];
  return { ...known, why, fixes: [...known.fixes, ...fixesOf(more)], causes: [...known.causes, ...more] };
}

function serviceOf(cause: Cause | undefined): string | undefined {
  if (cause?.type === 'service') return cause.name;
  return cause?.type === 'port' ? cause.service : undefined;
}

export function groupedByService(reasons: readonly { service: string | undefined; why: string }[]): OfServices {
  const named = reasons.filter(({ service }) => service !== undefined);
  const groups = [...Map.groupBy(named, ({ service }) => service)];
  return Object.fromEntries(groups.map(([service, own]) => [service, own.map(({ why }) => why)]));
}

function secretsOf(cause: Cause | undefined): readonly string[] {
  if (cause?.type === 'certificate') return [cause.secret];
  return cause?.type === 'visitors' ? cause.secrets : [];
}

function fixOf(cause: Cause | undefined): Advice[] {
  if (cause?.type === 'service')
    return [
      remedy('create-object', `create Service ${cause.name}, or reference another one`, { kind: 'Service', name: cause.name }),
    ];
  if (cause?.type === 'port')
    return [
      remedy('use-service-port', `use one of the ports of ${cause.service}: ${listed(cause.ports.map(String))}`, {
        port: cause.ports[0] ?? '',
      }),
    ];
  const names = secretsOf(cause).map((key) => key.slice(key.indexOf('/') + 1));
  if (names.length === 0) return [];
  if (cause?.type === 'visitors') return [`add valid credentials to the Secret ${listed(names, 'or')}`];
  return [remedy('provide-certificate', `put a certificate and its key into the Secret ${names[0]}`)];
}

/** For a route with a field of the wrong type. */
export function explainUnreadable(
  { group, resource }: r.Resource,
  { metadata }: KubeObject,
  { message }: RoutingError,
): Explanation {
  const fix = `correct it: kubectl edit ${resource}.${group}/${metadata.name} -n ${metadata.namespace}`;
  return { state: 'not served', why: [message], fixes: [fix] };
}
