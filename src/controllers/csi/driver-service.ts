/**
 * Locates and calls CSI controller services, and caches their capabilities. Concurrency is limited per driver, so an unresponsive
 * driver does not block others.
 */
import type { CsiNode, PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { matchesRequired } from '../../machinery/pods/node-affinity.ts';
import * as r from '../../machinery/resources/resources.ts';
import {
  type CallName,
  controllerCapabilities,
  nodeCapabilities,
  pluginServices,
  type RequestOf,
  type ResponseOf,
  rpcCapabilitiesOf,
} from '../../protocols/csi/calls.ts';
import { callThrough } from '../../protocols/csi/relayed-calls.ts';
import { GrpcError, isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import type { ControllerContext } from '../context.ts';
import { SideCarFinder } from './side-car-finder.ts';
import type { SideCar } from './side-cars.ts';

export interface Service {
  readonly driver: string;
  readonly node: string;
  /** See controllerCapabilities. */
  readonly abilities: ReadonlySet<number>;
  /** The driver's volumes are not available on all nodes. */
  readonly hasTopology: boolean;
}

/** Retry interval when no service was found or a sidecar handles the work. */
export const rediscoverMs = 30_000;
/** Timeout for one driver call. Failed calls are retried. */
const callMs = 60_000;
const probeTimeoutMs = 10_000;
/** Cache TTL: capabilities change only when the driver is replaced. */
const knownMs = 60_000;
/** Concurrent calls per driver. */
const callsMax = 4;
/** Each unresponsive node may take long to fail. */
const failuresMax = 3;

export type DriverEntry = CsiNode['spec']['drivers'][number];

export class DriverServices {
  readonly sideCars: SideCarFinder;
  readonly #context: ControllerContext;
  readonly #nodes;
  /** Keyed by driver and node; undefined: the driver has no controller service there. */
  readonly #known = new Map<string, { untilMs: number; service: Service | undefined }>();
  /** Until when a failed service is deprioritized, by driver and node. */
  readonly #failedUntilMs = new Map<string, number>();
  readonly #busy = new Map<string, number>();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#nodes = context.informer(r.csiNodes);
    this.sideCars = new SideCarFinder(context);
  }

  entry(driver: string, node: string): DriverEntry | undefined {
    return this.#nodes.get(undefined, node)?.spec.drivers.find(({ name }) => name === driver);
  }

  /** The nodes with the driver, live ones first. */
  nodesOf(driver: string): string[] {
    const isDead = (node: string) => this.#context.nodeHealth.get(node)?.verdict === 'dead';
    const nodes = this.#nodes.list().filter(({ spec }) => spec.drivers.some(({ name }) => name === driver));
    return nodes.map(({ metadata }) => metadata.name).sort((a, b) => Number(isDead(a)) - Number(isDead(b)) || (a < b ? -1 : 1));
  }

  /** A node that can reach the volume. Storage on a node's own disks is served only there. */
  nodeNear({ spec }: PersistentVolume): string | undefined {
    const terms = spec?.nodeAffinity?.required?.nodeSelectorTerms;
    return terms && this.#context.nodes.list().find((node) => matchesRequired(terms, node))?.metadata.name;
  }

  /**
   * Finds the driver's controller service, preferring node `near`. Undefined if no node has one, or if the sidecar `unless` does
   * the work. Rejects with GrpcError if no candidate responds, and as SideCarFinder.serves does.
   */
  async find(driver: string, { unless, near }: { unless?: SideCar; near?: string | undefined }): Promise<Service | undefined> {
    if (!this.#context.options.callDriver || (unless && (await this.sideCars.serves(driver, unless)))) return undefined;
    const nodes = this.nodesOf(driver);
    if (near && nodes.includes(near)) nodes.unshift(near);
    const hasFailed = (node: string) =>
      Number((this.#failedUntilMs.get(`${driver}/${node}`) ?? 0) > this.#context.clock.monotonicMs());
    const candidates = [...new Set(nodes)].sort((a, b) => hasFailed(a) - hasFailed(b));
    const failures: unknown[] = [];
    for (const node of candidates) {
      try {
        const service = await this.#probe(driver, node);
        if (service) return service;
      } catch (error) {
        failures.push(error);
        this.#failedUntilMs.set(`${driver}/${node}`, this.#context.clock.monotonicMs() + knownMs);
        if (failures.length === failuresMax) break;
      }
    }
    if (failures.length > 0) throw failures[0];
    return undefined;
  }

  /** Whether the driver supports node expansion. Rejects with GrpcError if the first node does not respond. */
  async growsOnNodes(driver: string): Promise<boolean> {
    const [node] = this.nodesOf(driver);
    if (!node || !this.#context.options.callDriver) return false;
    return rpcCapabilitiesOf(await this.#request(driver, node, 'csi.v1.Node/NodeGetCapabilities', {}, probeTimeoutMs)).has(
      nodeCapabilities.expand,
    );
  }

  /** Rejects with GrpcError. */
  async call<Name extends CallName>(
    { driver, node }: Pick<Service, 'driver' | 'node'>,
    name: Name,
    request: RequestOf<Name>,
  ): Promise<ResponseOf<Name>> {
    const busy = this.#busy.get(driver) ?? 0;
    if (busy >= callsMax) throw new GrpcError('Unavailable', `too many in-flight calls to the CSI driver (${busy})`);
    this.#busy.set(driver, busy + 1);
    try {
      return await this.#request(driver, node, name, request, callMs);
    } catch (error) {
      // The service may have moved.
      if (isGrpcError(error, 'Unavailable', 'Unimplemented')) this.#known.delete(`${driver}/${node}`);
      throw error;
    } finally {
      const left = this.#busy.get(driver)! - 1;
      if (left > 0) this.#busy.set(driver, left);
      else this.#busy.delete(driver);
    }
  }

  /** The data of a Secret referenced by a class or volume. */
  async secret(ref: { name?: string; namespace?: string } | undefined, signal: AbortSignal): Promise<Record<string, string>> {
    if (!ref?.name) return {};
    const { data = {} } = await this.#context.client.get(r.secrets, ref.name, { namespace: ref.namespace ?? '', signal });
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString('utf8')]));
  }

  async #probe(driver: string, node: string): Promise<Service | undefined> {
    const { clock } = this.#context;
    const key = `${driver}/${node}`;
    const known = this.#known.get(key);
    if (known && clock.monotonicMs() < known.untilMs) return known.service;
    const service = await this.#queryAbilities(driver, node);
    this.#known.set(key, { untilMs: clock.monotonicMs() + knownMs, service });
    return service;
  }

  async #queryAbilities(driver: string, node: string): Promise<Service | undefined> {
    const { capabilities = [] } = await this.#request(driver, node, 'csi.v1.Identity/GetPluginCapabilities', {}, probeTimeoutMs);
    const services = new Set(capabilities.map(({ service }) => service?.type));
    if (!services.has(pluginServices.controller)) return undefined;
    try {
      const abilities = rpcCapabilitiesOf(
        await this.#request(driver, node, 'csi.v1.Controller/ControllerGetCapabilities', {}, probeTimeoutMs),
      );
      return { driver, node, abilities, hasTopology: services.has(pluginServices.topology) };
    } catch (error) {
      // Many drivers advertise a controller service even where only their node service runs.
      if (isGrpcError(error, 'Unimplemented')) return undefined;
      throw error;
    }
  }

  #request<Name extends CallName>(driver: string, node: string, name: Name, request: RequestOf<Name>, timeoutMs: number) {
    return callThrough(this.#context.options.callDriver!, { driver, node, name, request, timeoutMs });
  }
}

export const can = ({ abilities }: Service, ability: keyof typeof controllerCapabilities): boolean =>
  abilities.has(controllerCapabilities[ability]);
