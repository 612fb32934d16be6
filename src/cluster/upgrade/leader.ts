/** Drives the upgrade while this peer is the leader. Each step is one transaction, so the next leader can resume. */

import type { Api } from '../../api/types.ts';
import { releasedLogFields } from '../../lib/logging/codecs.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import { nodes, pods } from '../../machinery/resources/resources.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { ClusterStore } from '../../store/types.ts';
import { Reconciler } from '../part.ts';
import { turnNodes } from '../turns.ts';
import { unchangedFor } from '../unchanged-for.ts';
import { applyStep, degradedPods, nextStep, readyPods, type UpgradeNode } from './plan.ts';
import { upgradeRecord } from './record.ts';

const intervalMs = 1_000;

export interface UpgradeReconcilerOptions {
  store: ClusterStore;
  api: Pick<Api, 'client'>;
  health: NodeHealth;
  /** The leader's ID. */
  ownId: string;
  clock: Clock;
  logger: Logger;
}

export class UpgradeReconciler extends Reconciler {
  readonly #options: UpgradeReconcilerOptions;
  /** For how long this leader has seen the current node in its phase. */
  readonly #waitedMs: (what: string) => number;

  constructor(options: UpgradeReconcilerOptions) {
    super({
      ...options,
      name: 'the upgrade',
      intervalMs,
      reconcile: (signal) => this.#reconcile(signal),
      failure: 'upgrade step failed; retrying',
    });
    this.#options = options;
    this.#waitedMs = unchangedFor(options.clock);
  }

  /** Takes at most one step. */
  async #reconcile(signal: AbortSignal): Promise<void> {
    const { store, clock, logger } = this.#options;
    const { value: record, unchanged } = upgradeRecord.read(store);
    if (!record || record.endedMs !== undefined) return;
    const nodes = await upgradeNodes(this.#options);
    const { turn, before = {}, to } = record;
    const worse = turn === undefined ? [] : degradedPods(before, await this.#podsOn(nameOf(nodes, turn)));
    const step = nextStep(record, nodes, worse, (phase) => this.#waitedMs(`${record.id} ${to} ${turn} ${phase}`));
    if (step.do === 'wait') return;
    const ready = step.do === 'begin' ? readyPods(await this.#podsOn(nameOf(nodes, step.peer))) : {};
    const operations = [upgradeRecord.put(applyStep(record, step, ready, clock.wallMs()))];
    const { ok } = await store.write({ conditions: [unchanged], operations }, signal);
    if (!ok) return;
    const { version } = record;
    if (step.do === 'rollback')
      logger.warn(releasedLogFields({ version, ...step.failure }), 'rolling back the upgrade: it failed on a node');
    else if (!('peer' in step)) logger.info({ version, to }, 'upgrade finished');
    else
      logger.info(
        releasedLogFields({ version, to, node: nameOf(nodes, step.peer), step: step.do }),
        'upgrade advanced to the next step',
      );
  }

  async #podsOn(nodeName: string | undefined) {
    if (nodeName === undefined) return [];
    const { items } = await this.#options.api.client().list(pods, { fieldSelector: `spec.nodeName=${nodeName}` });
    return items;
  }
}

const nameOf = (nodes: readonly UpgradeNode[], peer: string) => nodes.find(({ id }) => id === peer)?.name;

async function upgradeNodes({ store, api, health, ownId }: UpgradeReconcilerOptions): Promise<UpgradeNode[]> {
  const { items } = await api.client().list(nodes, { resourceVersion: '0' });
  return turnNodes({ members: membersIn(store), nodes: items, health, leaderId: ownId }, ({ program }) => ({ program }));
}
