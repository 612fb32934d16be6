/** Reads external auth filters. Pure. Source: Traefik's documentation, "HTTPRoute", `extensionRef`. */

import { asName } from '../checked.ts';
import { refusalOf } from '../errors.ts';
import { signInOf } from '../external-auth.ts';
import type { SignIn } from '../model.ts';
import { draftFor } from '../route-options.ts';
import { forwardAuth } from '../traefik/forward-auth.ts';
import { traefikGroups } from '../traefik/types.ts';
import { fieldsIn } from '../values.ts';
import type { Filter, RouteRule } from './types.ts';
import type { GatewayView, Verdict } from './view.ts';

/** Whether the filter may deny access. If it cannot be applied, requests must not pass, even to a less specific rule. */
export const isGuard = (filter: Filter) =>
  ['ExtensionRef', 'ExternalAuth'].includes(filter.type) || Boolean(filter.extensionRef ?? filter.externalAuth);

/** A rule's access rules as text, which is empty without any. */
export function guardsOf({ filters = [], backendRefs = [] }: RouteRule): string {
  const guards = [...filters, ...backendRefs.flatMap((one) => one.filters ?? [])].filter(isGuard);
  return guards.length > 0 ? JSON.stringify(guards) : '';
}

/** Undefined if there is no external auth. */
export function signInBy(
  view: Pick<GatewayView, 'service' | 'middlewares'>,
  namespace: string,
  filters: readonly Filter[],
): SignIn | Verdict | undefined {
  const [guard, ...others] = filters.filter(isGuard);
  if (!guard) return undefined;
  const { group = '', kind, name = '' } = guard.extensionRef ?? {};
  const invalid = (message: string) => ({ reason: 'InvalidKind', message });
  if (others.length > 0) return invalid('Only one external auth filter is allowed');
  if (group !== traefikGroups[0] || kind !== 'Middleware')
    return invalid(`Filter ${kind ?? guard.type} is not supported: use a ${traefikGroups[0]} Middleware`);
  const subject = `Middleware ${namespace}/${name}`;
  const found = view.middlewares?.find(({ metadata }) => metadata.name === name && metadata.namespace === namespace);
  if (!found) return { reason: 'BackendNotFound', message: `${subject} does not exist` };
  const { forwardAuth: fields, ...more } = found.spec ?? {};
  if (!fields || Object.keys(more).length > 0)
    return invalid(`${subject} cannot be used as a filter: only forwardAuth is supported`);
  const draft = draftFor(namespace);
  const problem = refusalOf(() => forwardAuth(fieldsIn(fields), draft, namespace));
  if (problem || !draft.signIn) return invalid(`${subject} ${problem}`);
  const request = signInOf(draft.signIn, namespace, (where, service) => view.service(where, service));
  if (request.problem) return { reason: 'BackendNotFound', message: request.problem };
  // The rule's backend may be in another namespace.
  return { ...request.signIn, server: { ...request.signIn.server, caller: asName(namespace) } };
}

/** The problem with a rule's access control filters. */
export function guardProblem(
  view: GatewayView,
  namespace: string,
  { filters = [], backendRefs = [] }: RouteRule,
): Verdict | undefined {
  const own = [[], ...backendRefs.map((one) => one.filters ?? [])];
  const found = own.map((more) => signInBy(view, namespace, [...filters, ...more]));
  return found.find((one) => one && 'reason' in one) as Verdict | undefined;
}
