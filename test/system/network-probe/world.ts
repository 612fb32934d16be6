/** Three nodes with a pod and a Service each, whose traffic a test measures itself, independently of the probe. */
import { join } from 'node:path';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import type { Node } from '../../../src/machinery/kinds/types.ts';
import { probeCondition } from '../../../src/machinery/network/network-probe.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { deviceOf } from '../../../src/network/pod/links/pod-links.ts';
import type { PodRoutes } from '../../../src/network/pod/types.ts';
import { execute, Lab } from '../../support/lab.ts';
import type { Fault } from './faults.ts';

export const nodeNumbers = [1, 2, 3];
const namespace = 'default';
const image = 'busybox:test';
const command = ['sh', '-c', 'echo hello > /tmp/index.html; exec httpd -f -p 8080 -h /tmp'];
/** Makes a request fill one packet of more than 1,300 bytes. */
const padding = `padding: ${'x'.repeat(1_220)}`;

export interface Result {
  /** When traffic was back, or the node had marked itself. */
  afterMs: number;
  /** Omitted if traffic has recovered. */
  marked?: { reason: string; message: string };
}

export class World {
  readonly lab = new Lab();
  readonly #pods = new Map<number, { uid: string; podIp: string; clusterIp: string }>();

  async up(podRoutes: PodRoutes): Promise<void> {
    const { lab } = this;
    await lab.up(nodeNumbers.length, { agent: { podRoutes } });
    const archive = join(lab.dir, 'busybox.tar');
    writeImageArchive(archive, busyboxImage(image));
    await lab.dev('image', 'import', archive);
    for (const number of nodeNumbers) {
      const [name, labels] = [`p${number}`, { app: `p${number}` }];
      const spec = { nodeName: `peer-${number}`, containers: [{ name: 'web', image, command }] };
      const service = { metadata: { name: `s${number}` }, spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] } };
      const { spec: made } = await lab.request((client) => client.create(r.services, service, { namespace }));
      await lab.eventually(`pod ${name}`, () =>
        lab.request((client) => client.create(r.pods, { metadata: { name, labels }, spec }, { namespace })),
      );
      await lab.eventually(`the address of ${name}`, async () => {
        const { metadata, status } = await lab.request((client) => client.get(r.pods, name, { namespace }));
        return status?.podIP
          ? this.#pods.set(number, { uid: metadata.uid!, podIp: status.podIP, clusterIp: made!.clusterIP! })
          : undefined;
      });
    }
    await this.healthy();
  }

  async nodes(): Promise<Node[]> {
    return (await this.lab.request((client) => client.list(r.nodes, { signal: AbortSignal.timeout(10_000) }))).items;
  }

  /** Resolves when all pods can communicate and all nodes report that. */
  async healthy(): Promise<void> {
    await this.lab.eventually('a healthy pod network', async () => {
      const nodes = await this.nodes();
      const states = nodes.map(
        (node) => `${probeCondition(node)?.reason} ${node.spec?.taints?.some(({ effect }) => effect === 'NoSchedule') ?? false}`,
      );
      if (states.some((state) => state !== 'PodNetworkReady false')) throw new Error(JSON.stringify(nodes.map(probeCondition)));
      return (await this.#passes(1)) && (await this.#passes(2)) ? true : undefined;
    });
  }

  /** How often a node has marked itself. */
  markings(number: number): number {
    return this.lab.logged(number, 'PodNetworkVerdict').filter(({ markedBy }) => markedBy).length;
  }

  /** Runs the fault's `apply` or `undo`. */
  async run(fault: Fault, step: 'apply' | 'undo', victim: number): Promise<void> {
    const network = new LabNetwork(this.lab.state.id);
    const other = (await this.nodes()).find(({ metadata }) => metadata.name !== `peer-${victim}`);
    const env = { PORT: `p${victim}`, PEER_CIDR: other?.spec?.podCIDR, VETH: deviceOf(this.#pods.get(victim)!.uid) };
    const file = fault.onSwitch ? network.bridgeFile : network.peer(victim).netnsFile;
    const { code, stderr } = await execute('nsenter', [`--net=${file}`, 'sh', '-ec', fault[step] ?? ''], { env });
    if (code !== 0) throw new Error(`${fault.name}: ${stderr}`);
  }

  /** Applies the fault, and waits until traffic is back or the victim is marked. Fails as soon as another node is marked. */
  async break(fault: Fault, victim: number, withinMs?: number): Promise<Result> {
    await this.run(fault, 'apply', victim);
    const startedMs = performance.now();
    let result: Result | Error | undefined;
    // Two loops, since a lost request takes longer than polling the nodes.
    const until = (poll: () => Promise<Omit<Result, 'afterMs'> | Error | undefined>) =>
      this.lab.eventually(
        `traffic or a condition after "${fault.name}" on peer-${victim}`,
        async () => {
          const found = result ?? (await poll());
          result ??= found instanceof Error ? found : found && { ...found, afterMs: performance.now() - startedMs };
          return result;
        },
        withinMs,
      );
    const [first] = await Promise.all([
      until(async () => ((await this.#passes(victim)) ? {} : undefined)),
      until(async () => {
        const marked = (await this.nodes()).filter((node) => probeCondition(node)?.status === 'True');
        const wrong = marked.find(({ metadata }) => metadata.name !== `peer-${victim}`);
        const { reason = '', message = '' } = (marked[0] && probeCondition(wrong ?? marked[0])) ?? {};
        if (wrong) return new Error(`${fault.name} on peer-${victim} marked ${wrong.metadata.name}: ${message}`);
        return reason ? { marked: { reason, message } } : undefined;
      }),
    ]);
    if (first instanceof Error) throw first;
    return first;
  }

  /** Whether the node's pod and the others reach each other, by pod IP and by ClusterIP. */
  async #passes(number: number): Promise<boolean> {
    const urls = (to: number) => [`http://${this.#pods.get(to)!.podIp}:8080/`, `http://${this.#pods.get(to)!.clusterIp}/`];
    const pending = nodeNumbers.map(async (from) => {
      const { agent } = pathsOf(this.lab.state.peers[from - 1]!.dataDir);
      const netns = join(agent, 'pods', this.#pods.get(from)!.uid, '_ns', 'net');
      const targets = from === number ? nodeNumbers.flatMap(urls) : urls(number);
      const curl = [
        'curl',
        '--noproxy',
        '*',
        '-sf',
        '--fail-early',
        '--connect-timeout',
        '0.3',
        '-m',
        '2',
        '-H',
        padding,
        ...targets,
      ];
      return (await execute('nsenter', [`--net=${netns}`, ...curl])).code === 0;
    });
    return (await Promise.all(pending)).every(Boolean);
  }
}
