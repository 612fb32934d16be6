/**
 * Counts each namespace's orders (ADR 104). The count is a ConfigMap in kube-system, so it outlasts leaders, routes and the
 * namespace. A user can make any Secret look due, so only that ConfigMap says which renewals are exempt.
 */
import type { Secret } from '../../machinery/kinds/types.ts';
import { ordersMaxAnnotation, ordersMaxOf, orderWindowMs } from '../../machinery/network/acme-limits.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { WantedCertificate } from '../../routing/ingress/acme.ts';
import { acmeNamespace } from '../../routing/ingress/acme-orders.ts';
import type { ControllerContext } from '../context.ts';
import { hostsAnnotation } from './plan.ts';

/** Its value is the namespace. */
const ledgerLabel = 'kontiki.io/acme-orders-of';
/** The ConfigMap with the time at which counting began. */
const startName = 'acme-orders';

const ledgerName = (namespace: string) => `${startName}-${namespace}`;

interface Ledger {
  /** When the counted orders were placed. Renewals that are not exempt have their own count, so new names cannot starve them. */
  placedMs: { new: number[]; renewal: number[] };
  /** By the Secret's name. */
  renewals: Map<string, Renewal>;
}

/** From when the next attempt is exempt, and when that was noted. */
type Renewal = [dueMs: number, notedMs: number];
type StoredLedger = Pick<Ledger, 'placedMs'> & { renewals: [string, Renewal][] };

export interface Wait {
  reason: string;
  waitMs: number;
}

export class OrderBudget {
  readonly #context: ControllerContext;
  readonly #isWanted: (target: string) => boolean;
  readonly #leadsSinceMs: number;

  constructor(context: ControllerContext, isWanted: (target: string) => boolean) {
    this.#context = context;
    this.#isWanted = isWanted;
    this.#leadsSinceMs = context.clock.wallMs();
  }

  /** The namespaces that have a count. */
  async namespaces(signal: AbortSignal): Promise<string[]> {
    const options = { namespace: acmeNamespace, labelSelector: ledgerLabel, signal };
    const { items } = await this.#context.client.list(r.configMaps, options);
    return items.flatMap(({ metadata }) => metadata.labels?.[ledgerLabel] ?? []);
  }

  /** Counts an order that is about to be placed, or says why it must wait. `held` is the certificate's Secret. */
  async spend(one: WantedCertificate, held: Secret | undefined, signal: AbortSignal): Promise<Wait | undefined> {
    const nowMs = this.#context.clock.wallMs();
    const ledger = await this.#read(one.namespace, signal);
    const countsSinceMs = await this.#countsSinceMs(signal);

    const isRenewal = held?.metadata.annotations?.[hostsAnnotation] === one.hosts.join();
    // A Secret that is older than the ledger has no entry. Timestamps are rounded down to seconds.
    const isInherited = Date.parse(held?.metadata.creationTimestamp ?? '') + 1_000 <= countsSinceMs;
    const [dueMs = isInherited ? nowMs : Number.POSITIVE_INFINITY] = ledger.renewals.get(one.secret) ?? [];

    if (isRenewal && dueMs <= nowMs) ledger.renewals.set(one.secret, [nowMs + orderWindowMs, nowMs]);
    else {
      const placedMs = ledger.placedMs[isRenewal ? 'renewal' : 'new'];
      const wait = waitFor(one, placedMs, nowMs);
      if (wait) return wait;
      placedMs.push(nowMs);
    }

    await this.#write(one.namespace, ledger, signal);
    return undefined;
  }

  /** Exempts the renewal of a certificate that the CA has issued. */
  async noteIssued({ namespace, secret }: WantedCertificate, renewalMs: number, signal: AbortSignal): Promise<void> {
    const ledger = await this.#read(namespace, signal);
    ledger.renewals.set(secret, [renewalMs, this.#context.clock.wallMs()]);
    await this.#write(namespace, ledger, signal);
  }

  /** For a namespace that wants no certificate. False while its orders still count. */
  async forget(namespace: string, signal: AbortSignal): Promise<boolean> {
    const { placedMs, renewals } = await this.#read(namespace, signal);
    if (placedMs.new.length + placedMs.renewal.length + renewals.size > 0) return false;

    await ifFound(this.#context.client.delete(r.configMaps, ledgerName(namespace), { namespace: acmeNamespace, signal }));
    return true;
  }

  async #countsSinceMs(signal: AbortSignal): Promise<number> {
    const { client } = this.#context;
    const options = { namespace: acmeNamespace, signal };
    const first = { metadata: { name: startName }, data: { sinceMs: String(this.#leadsSinceMs) } };
    const stored = await ifFound(client.get(r.configMaps, startName, options));
    return Number((stored ?? (await client.create(r.configMaps, first, options))).data?.sinceMs);
  }

  /** Without what no longer matters. */
  async #read(namespace: string, signal: AbortSignal): Promise<Ledger> {
    const { client, clock } = this.#context;
    const stored = await ifFound(client.get(r.configMaps, ledgerName(namespace), { namespace: acmeNamespace, signal }));
    const { placedMs, renewals = [] }: Partial<StoredLedger> = JSON.parse(stored?.data?.ledger ?? '{}');

    // A clock that was far ahead must not block a namespace until then.
    const isRecent = (atMs: number) => Math.abs(clock.wallMs() - atMs) < orderWindowMs;
    const kept = renewals.filter(([secret, [, notedMs]]) => isRecent(notedMs) || this.#isWanted(`${namespace}/${secret}`));
    return {
      placedMs: { new: placedMs?.new.filter(isRecent) ?? [], renewal: placedMs?.renewal.filter(isRecent) ?? [] },
      renewals: new Map(kept),
    };
  }

  async #write(namespace: string, { placedMs, renewals }: Ledger, signal: AbortSignal): Promise<void> {
    const { client } = this.#context;
    const name = ledgerName(namespace);
    const data = { ledger: JSON.stringify({ placedMs, renewals: [...renewals] } satisfies StoredLedger) };
    const configMap = { metadata: { name, labels: { [ledgerLabel]: namespace } }, data };
    const options = { namespace: acmeNamespace, signal };

    const patched = await ifFound(client.patch(r.configMaps, name, 'merge', configMap, options));
    if (!patched) await client.create(r.configMaps, configMap, options);
  }
}

function waitFor({ ownerClass, namespace }: WantedCertificate, placedMs: readonly number[], nowMs: number): Wait | undefined {
  const ordersMax = ordersMaxOf(ownerClass);
  const annotation = `the class's annotation ${ordersMaxAnnotation}`;
  if (ordersMax === undefined) return { reason: `${annotation} must be a number from 0 to 9999`, waitMs: orderWindowMs };
  if (placedMs.length < ordersMax) return undefined;

  const limit = `namespace ${namespace} may place ${ordersMax} orders in ${orderWindowMs / 3_600_000} hours`;
  const [oldestMs = nowMs] = placedMs.slice(placedMs.length - ordersMax);
  return { reason: `${limit}. An administrator can raise that with ${annotation}`, waitMs: oldestMs + orderWindowMs - nowMs };
}
