/**
 * Finds the nodes that this one cannot reach, while no leader may be there to take their pods out of Services (docs/adr/0084). It sends
 * nothing and has no timer while the node's lease is renewed on time.
 */
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { type QuorumContact, recoveryMs } from '../quorum-contact.ts';

export interface UnreachableNodesOptions {
  nodeName: string;
  nodes: () => readonly Node[];
  contact: Pick<QuorumContact, 'isInDoubt'>;
  /** One attempt, until `signal` aborts. Never rejects. */
  responds: (node: Node, signal: AbortSignal) => Promise<boolean>;
  /** Gets the names and IP addresses of the unreachable nodes. */
  onChange: (unreachable: ReadonlySet<string>) => void;
  clock: Clock;
  logger: Logger;
}

/** A node is unreachable if none of these attempts gets a response. A stall of this process uses up only one of them. */
const attemptsMax = 5;
const attemptIntervalMs = 300;
/** Further nodes are probed in the next rounds. */
const nodesPerRound = 128;
/** A node that responds again may have rebooted. It is avoided until it had this long to report its pods. */
export const returnMs = 15_000;

export class UnreachableNodes {
  readonly #options: UnreachableNodesOptions;
  /** When each unreachable node was last found silent, by name. */
  readonly #silentMs = new Map<string, number>();
  #reported = '';
  #isRunning = false;

  constructor(options: UnreachableNodesOptions) {
    this.#options = options;
  }

  /** Call it when the quorum is in doubt. Probes until the EndpointSlices can be trusted again. Rejects when `signal` aborts. */
  async watch(signal: AbortSignal): Promise<void> {
    if (this.#isRunning) return;

    this.#isRunning = true;
    try {
      await this.#probeRounds(signal);
    } finally {
      this.#isRunning = false;
    }
  }

  async #probeRounds(signal: AbortSignal): Promise<void> {
    const { nodeName, nodes, contact, clock } = this.#options;
    let waiting: Node[] = [];
    let doubtMs = clock.monotonicMs();
    const isRecovering = () => this.#silentMs.size > 0 && clock.monotonicMs() - doubtMs < recoveryMs;

    while (contact.isInDoubt || isRecovering()) {
      if (contact.isInDoubt) doubtMs = clock.monotonicMs();
      if (waiting.length === 0) waiting = nodes().filter(({ metadata }) => metadata.name !== nodeName);
      await this.#probe(waiting.splice(0, nodesPerRound), signal);
      this.#report();
    }

    this.#silentMs.clear();
    this.#report();
  }

  async #probe(nodes: readonly Node[], signal: AbortSignal): Promise<void> {
    const { responds, clock } = this.#options;
    const probes = nodes.map((node) => ({ node, hasResponded: false, end: new AbortController() }));
    try {
      for (let attempt = 0; attempt < attemptsMax; attempt++) {
        for (const probe of probes.filter(({ hasResponded }) => !hasResponded)) {
          void responds(probe.node, probe.end.signal).then((hasResponded) => {
            probe.hasResponded ||= hasResponded;
          });
        }
        await delay(clock, attemptIntervalMs, signal);
      }
    } finally {
      for (const { end } of probes) end.abort();
    }

    const nowMs = clock.monotonicMs();
    for (const { node, hasResponded } of probes) {
      const { name } = node.metadata;
      if (!hasResponded) this.#silentMs.set(name, nowMs);
      else if (nowMs - (this.#silentMs.get(name) ?? nowMs) >= returnMs) this.#silentMs.delete(name);
    }
  }

  #report(): void {
    const { nodes, onChange, logger } = this.#options;
    const names = [...this.#silentMs.keys()].sort();
    if (names.join() === this.#reported) return;
    this.#reported = names.join();

    const { silent = [], others = [] } = Object.groupBy(nodes(), ({ metadata }) =>
      this.#silentMs.has(metadata.name) ? 'silent' : 'others',
    );
    // Nodes of two sites may have the same IP address.
    const reachable = new Set(addressesOf(others));
    onChange(new Set([...names, ...addressesOf(silent).filter((address) => !reachable.has(address))]));

    const message = names.length > 0 ? 'avoiding endpoints on unreachable nodes' : 'no longer avoiding the endpoints of any node';
    logger.info({ code: 'UnreachableNodesChanged', nodes: names }, message);
  }
}

const addressesOf = (nodes: readonly Node[]) =>
  nodes.flatMap(({ status }) => status?.addresses ?? []).map(({ address }) => address);
