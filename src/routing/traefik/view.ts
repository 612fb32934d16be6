/** Traefik's objects, as a server or controller sees them now. */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Draft } from '../route-options.ts';
import { ignoredTraefikFields } from './ignored.ts';
import { apply } from './middlewares.ts';
import type { IngressRoute, Middleware, Reference, TlsOption } from './types.ts';

export interface TraefikView {
  /** Those of the current API group come first. */
  routes: readonly IngressRoute[];
  /** They are not served, but may have access rules. */
  unreadableRoutes?: readonly KubeObject[];
  middlewares: readonly Middleware[];
  options: readonly TlsOption[];
}

export const noTraefik: TraefikView = { routes: [], middlewares: [], options: [] };

const indexes = new WeakMap<readonly KubeObject[], Map<string, KubeObject[]>>();

/** The objects with this `NAMESPACE-NAME`. A chain or an annotation can name thousands. */
function withId<T extends KubeObject>(all: readonly T[], id: string): T[] {
  const index = indexes.get(all) ?? Map.groupBy(all, ({ metadata }) => `${metadata.namespace}-${metadata.name}`);
  indexes.set(all, index);
  return (index.get(id) ?? []) as T[];
}

const findIn =
  <T extends Middleware | TlsOption>(all: readonly T[]) =>
  (namespace: string, name: string): T | undefined =>
    withId(all, `${namespace}-${name}`).find(({ metadata }) => metadata.namespace === namespace);

const annotation = /^traefik\.ingress\.kubernetes\.io\/router\.(middlewares|tls\.options)$/;
/** Whether the object's annotations may reference Traefik objects. */
export const referencesTraefikObjects = ({ metadata }: KubeObject) =>
  Object.keys(metadata.annotations ?? {}).some((name) => annotation.test(name));

/** Applies the middlewares in order. */
export function applyMiddlewares(
  references: readonly Required<Reference>[],
  { middlewares }: Pick<TraefikView, 'middlewares'>,
  draft: Draft,
): void {
  for (const one of references) apply(one, findIn(middlewares), draft);
}

/** Client certificates are not verified here, so options that require them deny all requests. */
export function applyOptions({ namespace, name }: Required<Reference>, { options }: Pick<TraefikView, 'options'>, draft: Draft) {
  const found = findIn(options)(namespace, name);
  const subject = `TLSOption ${namespace}/${name}`;
  if (!found) draft.refusals.push(`${subject} does not exist`);
  else if (found.spec?.clientAuth) draft.refusals.push(`${subject} requires client certificates, which are not supported`);
  else draft.ignoredFields.push(...ignoredFieldsOf(found));
}

/** Each rule of a route looks it up again. */
const ignoredFields = new WeakMap<TlsOption, string[]>();

function ignoredFieldsOf(option: TlsOption): string[] {
  const found = ignoredFields.get(option) ?? ignoredTraefikFields('TLSOption', option);
  ignoredFields.set(option, found);
  return found;
}

/**
 * Resolves `NAMESPACE-NAME@kubernetescrd`. The split is ambiguous, so it is matched against existing objects. One in the namespace
 * `from` wins. Otherwise exactly one must match.
 */
export function referenceOf(id: string, all: readonly (Middleware | TlsOption)[], from: string): Required<Reference> | undefined {
  const found = withId(all, id);
  const own = found.filter(({ metadata }) => metadata.namespace === from);
  const fitting = new Set((own.length > 0 ? own : found).map(keyOf));
  const [only, ...others] = fitting;
  if (!only || others.length > 0) return undefined;
  const [namespace = '', name = ''] = only.split('/');
  return { namespace, name };
}

const keyOf = ({ metadata }: Middleware | TlsOption) => `${metadata.namespace}/${metadata.name}`;
