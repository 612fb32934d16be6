/**
 * The host ports of pods, reserved from admission until everything of the pod is gone. Two pods cannot have the same port. For pods with
 * their own network the pod network forwards the port to their address.
 */
import { familyOf } from '../../lib/net/addresses.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { HostPort } from '../../machinery/network/host-ports.ts';
import { checkPod } from '../../machinery/network-checks/pods.ts';
import type { HostPortForward, PodNetwork } from '../pod/types.ts';

type Port = Omit<HostPortForward, 'podIp'>;

interface Held {
  ports: Port[];
  /** A hostNetwork pod, which listens itself. */
  onHost: boolean;
  /** Filled once the pod has addresses; never on the host network. */
  podIps: readonly string[];
}

const protocols = { TCP: 'tcp', UDP: 'udp', SCTP: 'sctp' } as const;

/** Values of `hostIP` that mean all addresses. */
const everyAddress: ReadonlySet<string> = new Set(['', '0.0.0.0', '::']);

/** How long a released port is reserved for the next pod, as in a rollout, against other claimants on this node. */
const keptMs = 30_000;

export interface HeldPort extends HostPort {
  onHost: boolean;
}

export function forwardsOf(pod: Pod): Port[] {
  const { spec } = checkPod(pod).object;
  const containers = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])];
  return containers.flatMap(({ ports = [] }) =>
    ports.flatMap(({ hostPort, hostIP, containerPort, protocol }) => {
      if (!hostPort) return [];
      const hostIp = hostIP && !everyAddress.has(hostIP) ? { hostIp: hostIP } : {};
      return [{ protocol: protocols[protocol as 'TCP'] ?? 'tcp', hostPort, port: containerPort, ...hostIp }];
    }),
  );
}

export class HostPorts {
  readonly #network: Pick<PodNetwork, 'setHostPorts' | 'tunnelPorts'>;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #held = new Map<string, Held>();
  #left: { held: Held; untilMs: number }[] = [];
  /** The pod network has started, so rules can be applied. */
  #live = false;
  /** The rules must be applied again. */
  #stale = true;

  constructor(network: Pick<PodNetwork, 'setHostPorts' | 'tunnelPorts'>, clock: Pick<Clock, 'monotonicMs'>) {
    this.#network = network;
    this.#clock = clock;
  }

  /** The ports that pods have, or had a moment ago. */
  all(): HeldPort[] {
    this.#left = this.#left.filter(({ untilMs }) => untilMs > this.#clock.monotonicMs());
    return [...this.#held.values(), ...this.#left.map(({ held }) => held)].flatMap(({ ports, onHost }) =>
      ports.map(({ protocol, hostPort, hostIp = '0.0.0.0' }) => ({
        protocol: protocol.toUpperCase(),
        port: hostPort,
        ip: hostIp,
        onHost,
      })),
    );
  }

  /** A host port of the pod that conflicts with a tunnel port. */
  tunnelPortOf(pod: Pod): number | undefined {
    const { tunnelPorts = [] } = this.#network;
    if (pod.spec?.hostNetwork) return undefined;
    return forwardsOf(pod).find(({ protocol, hostPort }) => protocol === 'udp' && tunnelPorts.includes(hostPort))?.hostPort;
  }

  /** False when another pod has one of the ports. */
  reserve(pod: Pod): boolean {
    const wanted = forwardsOf(pod);
    const others = [...this.#held].filter(([uid]) => uid !== pod.metadata.uid).flatMap(([, { ports }]) => ports);
    if (wanted.some((port) => others.some((other) => collide(port, other)))) return false;
    const onHost = pod.spec?.hostNetwork === true;
    if (wanted.length) this.#held.set(pod.metadata.uid!, { ports: wanted, onHost, podIps: [] });
    return true;
  }

  /** Adopts a pod that already runs here: it keeps its ports. */
  adopt(pod: Pod, podIps: readonly string[]): void {
    const ports = forwardsOf(pod);
    const onHost = pod.spec?.hostNetwork === true;
    if (ports.length) this.#held.set(pod.metadata.uid!, { ports, onHost, podIps: onHost ? [] : podIps });
  }

  /** Starts forwarding the pod's ports to its addresses. */
  async lead(podUid: string, podIps: readonly string[]): Promise<void> {
    const held = this.#held.get(podUid);
    if (!held || (held.podIps.join() === podIps.join() && !this.#stale)) return;
    held.podIps = podIps;
    await this.#write();
  }

  /** The pod was rejected after all. */
  drop(podUid: string): void {
    this.#held.delete(podUid);
  }

  async release(podUid: string): Promise<void> {
    const held = this.#held.get(podUid);
    this.#held.delete(podUid);
    if (held) this.#left.push({ held, untilMs: this.#clock.monotonicMs() + keptMs });
    if (held?.podIps.length) this.#stale = true;
    if (this.#stale) await this.#write();
  }

  /** Called when the pod network has started: applies the rules, whatever an earlier agent has left. */
  async start(): Promise<void> {
    this.#live = true;
    await this.#write();
  }

  async #write(): Promise<void> {
    this.#stale = true;
    if (!this.#live) return;
    const forwards = [...this.#held.values()].flatMap(({ ports, podIps }) =>
      podIps.flatMap((podIp) =>
        // Skips host IPs of an IP family that the pod lacks.
        ports.filter(({ hostIp = podIp }) => familyOf(hostIp) === familyOf(podIp)).map((port) => ({ ...port, podIp })),
      ),
    );
    await this.#network.setHostPorts(forwards);
    this.#stale = false;
  }
}

function collide(a: Port, b: Port): boolean {
  const sameAddress = a.hostIp === undefined || b.hostIp === undefined || a.hostIp === b.hostIp;
  return a.protocol === b.protocol && a.hostPort === b.hostPort && sameAddress;
}
