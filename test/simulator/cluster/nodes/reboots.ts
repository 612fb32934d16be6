/**
 * Plays the init systems that daemons ask for a reboot. Invariants: one host reboots at a time, only when it is drained, and at most
 * once for each request.
 */
import type { OwnHost } from '../../../../src/cluster/reboot/node.ts';
import { podsToEvict } from '../../../../src/machinery/pods/drain-pods.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { isGuardPod } from '../../../../src/machinery/volumes/last-replica.ts';
import type { SimCluster } from './cluster.ts';
import type { SimNode } from './node.ts';

export class HostReboots {
  /** The nodes that have asked for a reboot, in order. */
  readonly names: string[] = [];
  /** The hosts with updates that wait for a reboot. */
  readonly needing = new Set<SimNode>();
  /** The daemons that are not their host's service. */
  readonly refusing = new Set<SimNode>();
  /** How long a host stays off. */
  offMs = (_node: SimNode) => 20_000;
  readonly #cluster: SimCluster;
  readonly #allowed = new Set<SimNode>();
  #latest: { node: SimNode; boots: number } | undefined;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Lets each of these nodes reboot once. */
  allow(nodes: readonly SimNode[]): void {
    for (const node of nodes) this.#allowed.add(node);
  }

  hostOf(node: SimNode): OwnHost {
    return {
      facts: async (checksNeed) => ({
        bootId: `${node.name}-${node.host.boots}`,
        ...(this.refusing.has(node) && { refusal: 'it is no service' }),
        ...(checksNeed && this.needing.has(node) && { needsReboot: true }),
      }),
      reboot: async () => this.#requested(node),
    };
  }

  #requested(node: SimNode): void {
    const { world, user } = this.#cluster;
    const { name, host } = node;
    const latest = this.#latest;
    if (latest?.node === node && latest.boots === host.boots) return;

    if (!this.#allowed.delete(node)) world.fail('a host reboots once for each request', name);
    if (latest && latest.node.host.boots === latest.boots)
      world.fail('one host reboots at a time', `${latest.node.name}, ${name}`);
    this.#checkDrained(node);
    this.#latest = { node, boots: host.boots };
    this.names.push(name);
    this.needing.delete(node);
    user.post(() => void this.#reboot(node, host.boots));
  }

  #checkDrained({ name, isWitness }: SimNode): void {
    const { world, state } = this.#cluster;
    if (isWitness || state.list(r.nodes).length === 1) return;
    if (!state.get(r.nodes, name)?.spec?.unschedulable) world.fail('a host reboots only when drained', `${name} is not cordoned`);
    // Users may bind pods to a cordoned node, and some tolerate the cordon.
    const pod = podsToEvict(state.list(r.pods)).find(
      (pod) =>
        pod.spec?.nodeName === name &&
        pod.metadata.ownerReferences &&
        !pod.spec.tolerations?.some(({ key }) => !key) &&
        !isGuardPod(pod),
    );
    if (pod) world.fail('a host reboots only when drained', `${name} has ${pod.metadata.name}`);
  }

  async #reboot(node: SimNode, boots: number): Promise<void> {
    const cluster = this.#cluster;
    const isUp = () => node.host.isOn && node.host.boots === boots;
    cluster.note(`${node.name}: its daemon reboots the host`);
    if (node.isReady) await node.shutDownHost();
    if (isUp()) {
      node.host.disk.syncAll();
      node.host.powerOff();
    }
    await cluster.sleep(this.offMs(node));
    if (node.host.boots === boots) node.boot();
  }
}
