/** Builds backends and their shares of a rule's requests. Pure. */

import { backendName } from '../backend-name.ts';
import { asName, type Id, type Path } from '../checked.ts';
import type { BackendOptions, Mirror, RoutedBackend } from '../model.ts';
import type { Rewrite } from '../paths.ts';
import { type Share, sharesBy } from '../shares.ts';
import { type FoundService, serviceOf } from './backends.ts';
import { signInBy } from './external-auth.ts';
import { type Filtered, filtered, timeoutOf } from './filters.ts';
import type { PolicyUse } from './policies.ts';
import type { BackendReference, Filter, RouteRule } from './types.ts';
import type { GatewayView, Verdict } from './view.ts';

/** Collects backends: a Service has one per distinct set of settings. */
export class Backends {
  readonly all = new Map<string, RoutedBackend>();
  readonly #view: GatewayView;
  readonly #policies: readonly PolicyUse[];

  constructor(view: GatewayView, policies: readonly PolicyUse[]) {
    this.#view = view;
    this.#policies = policies;
  }

  /** `identity`: the client certificate presented to backends whose certificate is verified. */
  find(from: { kind: string; namespace: string }, reference: BackendReference, identity?: Id): FoundService | Verdict {
    const found = serviceOf(this.#view, from, reference, this.#policies);
    if ('reason' in found || !found.backendOptions.trust || !identity) return found;
    return { ...found, backendOptions: { ...found.backendOptions, trust: { ...found.backendOptions.trust, identity } } };
  }

  add({ namespace, service, port, backendOptions }: Omit<RoutedBackend, 'name'>, rewrite?: Rewrite): Id {
    const name = backendName([namespace, service || 'answer', port], { ...backendOptions, ...rewrite });
    this.all.set(name, { name, namespace, service, port, backendOptions, ...(rewrite ? { rewrite } : {}) });
    return name;
  }

  /** None for an unusable Service, which the route's status reports. */
  #mirrorOf(from: { kind: string; namespace: string }, { requestMirror: mirror }: Filter, identity?: Id): Mirror[] {
    const found = mirror && this.find(from, mirror.backendRef, identity);
    if (!found || 'reason' in found) return [];
    const { numerator: part, denominator: of = 100 } = mirror.fraction ?? { numerator: mirror.percent ?? 100 };
    return part > 0 ? [{ backend: this.add(found), part, of }] : [];
  }

  /**
   * The backends for a rule's requests on `port` and path `prefix`, or what is unsupported. Throws RoutingError. `isChecked`: a client certificate is
   * required. `identity`: see `find`.
   */
  sharesOf(
    from: { kind: string; namespace: string },
    rule: RouteRule,
    { prefix, port, isChecked, identity }: { prefix: Path; port: number; isChecked: boolean; identity?: Id },
  ): Share[] | { problem: string } {
    const common = filtered(rule.filters ?? [], prefix, port);
    if ('problem' in common) return common;
    const checked = isChecked ? { isChecked } : {};
    const respond = (backendOptions: BackendOptions, rewrite?: Rewrite) =>
      this.add({ namespace: asName(from.namespace), service: '', port: 0, backendOptions }, rewrite);
    const failure = () => respond({ ...checked, answer: { status: 500 } });
    const guard = signInBy(this.#view, from.namespace, rule.filters ?? []);
    if (guard && 'reason' in guard) return [{ backend: failure() }];
    Object.assign(common.backendOptions, checked, guard && { signIn: guard });
    if (common.backendOptions.answer) return [{ backend: respond(common.backendOptions, common.rewrite) }];
    const weighted: { weight: number; backend: Id }[] = [];
    for (const reference of rule.backendRefs ?? []) {
      const own = filtered(reference.filters ?? [], prefix, port);
      if ('problem' in own) return own;
      const found = this.find(from, reference, identity);
      const { weight = 1 } = reference;
      const filters = [...(rule.filters ?? []), ...(reference.filters ?? [])];
      const signIn = signInBy(this.#view, from.namespace, filters);
      const mirrors = filters.flatMap((one) => this.#mirrorOf(from, one, identity));
      const { backendOptions, rewrite } = joined(common, own, {
        ...timeoutOf(rule),
        ...(from.kind === 'GRPCRoute' && { mayBeQuiet: true }),
        ...('reason' in found ? {} : found.backendOptions),
        ...(mirrors.length > 0 ? { mirrors } : {}),
        ...(signIn && !('reason' in signIn) ? { signIn } : {}),
      });
      if (signIn && 'reason' in signIn) weighted.push({ weight, backend: failure() });
      else if (backendOptions.answer) weighted.push({ weight, backend: respond(backendOptions, rewrite) });
      else if ('reason' in found) weighted.push({ weight, backend: failure() });
      else weighted.push({ weight, backend: this.add({ ...found, backendOptions }, rewrite) });
    }
    const shares = sharesBy(weighted);
    return shares.length > 0 ? shares : [{ backend: failure() }];
  }
}

/** The Services that a rule's requests are mirrored to. */
export const mirrorsIn = ({ filters = [], backendRefs = [] }: RouteRule): BackendReference[] =>
  [...filters, ...backendRefs.flatMap((one) => one.filters ?? [])].flatMap(
    ({ requestMirror }) => requestMirror?.backendRef ?? [],
  );

function joined(common: Filtered, own: Filtered, more: BackendOptions): Filtered {
  const both = (key: 'requestHeaders' | 'responseHeaders') => {
    const changes = [...(common.backendOptions[key] ?? []), ...(own.backendOptions[key] ?? [])];
    return changes.length > 0 ? { [key]: changes } : {};
  };
  const rewrite = own.rewrite ?? common.rewrite;
  const backendOptions = {
    ...common.backendOptions,
    ...own.backendOptions,
    ...both('requestHeaders'),
    ...both('responseHeaders'),
    ...more,
  };
  return { backendOptions, ...(rewrite ? { rewrite } : {}) };
}
