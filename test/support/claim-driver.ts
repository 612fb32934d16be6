/**
 * A strict ResourceClaim driver for the kubelet API: it never gives a device to two claims, remembers prepared claims across
 * crashes, and is idempotent. It can be made to hang, fail and return garbage.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type ClaimRef,
  claimCalls,
  claimServices,
  healthCall,
  healthNames,
  healthServices,
  type PreparedDevice,
} from '../../src/agent/devices/claims/driver-calls.ts';
import type { ResourceClaim } from '../../src/machinery/kinds/device-types.ts';
import { calls as registrationCalls } from '../../src/protocols/csi/calls.ts';
import { type GrpcServer, type Served, served, serveGrpc } from '../../src/protocols/grpc/server.ts';

export interface ClaimDriverOptions {
  name: string;
  /** The local path of `/var/lib/kubelet`. */
  kubelet: string;
  /** Fetches a claim, as a driver does from the API. */
  claim: (claimRef: ClaimRef) => Promise<ResourceClaim>;
  /** Where it writes its CDI specifications. */
  cdi?: string;
  services?: readonly string[];
}

type Name = keyof typeof claimCalls;

export class TestClaimDriver {
  /** The calls received, with the names of the claims. */
  readonly calls: [name: Name, ...claims: string[]][] = [];
  /** Devices that were requested for a second claim. */
  readonly conflicts: string[] = [];
  /** The devices of each claim. */
  readonly prepared = new Map<string, string[]>();
  /** Runs before each response, and may throw a GrpcError, or never resolve. */
  before: (name: Name) => Promise<void> | void = () => {};
  /** Modifies a response. */
  spoil: (response: object) => object = (response) => response;
  readonly #options: ClaimDriverOptions;
  readonly #watchers = new Set<() => void>();
  #health: Record<string, string> = {};
  #servers: GrpcServer[] = [];

  constructor(options: ClaimDriverOptions) {
    this.#options = options;
  }

  /** Serves and registers, as after every start. */
  async start(): Promise<void> {
    const { name, kubelet, services = [...Object.keys(claimServices), ...healthServices] } = this.#options;
    const dir = join(kubelet, 'plugins', name);
    mkdirSync(dir, { recursive: true });
    mkdirSync(join(kubelet, 'plugins_registry'), { recursive: true });
    const info = 'pluginregistration.Registration/GetInfo';
    const notifyMethod = 'pluginregistration.Registration/NotifyRegistrationStatus';
    const endpoint = `/var/lib/kubelet/plugins/${name}/dra.sock`;
    const registration: Record<string, Served> = {
      [info]: served(registrationCalls[info], async () => ({
        type: 'DRAPlugin',
        name,
        endpoint,
        supportedVersions: [...services],
      })),
      [notifyMethod]: served(registrationCalls[notifyMethod], async () => ({})),
    };
    const own = await serveGrpc(join(dir, 'dra.sock'), (called) => this.#methods()[called.split('/').at(-1)!]);
    const registering = await serveGrpc(join(kubelet, 'plugins_registry', `${name}-reg.sock`), (called) => registration[called]);
    this.#servers = [own, registering];
  }

  /** Stops like a crash, except for its sockets. Prepared claims stay prepared. */
  async stop(): Promise<void> {
    for (const server of this.#servers.splice(0)) await server.close();
  }

  /** `Healthy` or `Unhealthy`, by device. */
  reportHealth(health: Record<string, string>): void {
    this.#health = health;
    for (const notify of this.#watchers) notify();
  }

  #methods(): Record<string, Served> {
    const respond =
      (name: Name, one: (claimRef: ClaimRef) => Promise<object>) =>
      async ({ claims = [] }: { claims?: Partial<ClaimRef>[] }) => {
        this.calls.push([name, ...claims.map((claim) => claim.name ?? '')]);
        await this.before(name);
        const responses: Record<string, object> = {};
        for (const claim of claims as ClaimRef[]) responses[claim.uid] = await one(claim);
        return this.spoil({ claims: responses }) as never;
      };
    return {
      NodeWatchResources: served(healthCall, async (_, { send, signal }) => {
        const notifyMethod = () =>
          Object.entries(this.#health).map(([deviceName, health]) => ({
            device: { poolName: 'here', deviceName },
            health: healthNames.indexOf(health),
          }));
        const notify = () => send({ devices: notifyMethod() });
        notify();
        this.#watchers.add(notify);
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        this.#watchers.delete(notify);
        return undefined;
      }),
      NodePrepareResources: served(
        claimCalls.NodePrepareResources,
        respond('NodePrepareResources', (claim) => this.#prepare(claim)),
      ),
      NodeUnprepareResources: served(
        claimCalls.NodeUnprepareResources,
        respond('NodeUnprepareResources', async ({ uid }) => {
          this.prepared.delete(uid);
          return {};
        }),
      ),
    };
  }

  async #prepare(claimRef: ClaimRef): Promise<{ devices?: PreparedDevice[]; error?: string }> {
    const { name, cdi } = this.#options;
    const claim = await this.#options.claim(claimRef);
    const results = (claim.status?.allocation?.devices?.results ?? []).filter(({ driver }) => driver === name);
    if (claim.metadata.uid !== claimRef.uid || results.length === 0)
      return { error: `claim ${claimRef.name} has no devices of ${name}` };
    const own = results.filter(({ adminAccess }) => !adminAccess).map(({ device }) => device);
    for (const [uid, devices] of this.prepared) {
      const taken = own.find((device) => uid !== claimRef.uid && devices.includes(device));
      if (!taken) continue;
      this.conflicts.push(taken);
      return { error: `${taken} belongs to another claim` };
    }
    this.prepared.set(claimRef.uid, own);
    if (cdi)
      this.#describe(
        cdi,
        results.map(({ device }) => device),
      );
    return {
      devices: results.map(({ request, pool, device }) => ({
        requestNames: [request.split('/')[0]!],
        poolName: pool,
        deviceName: device,
        cdiDeviceIds: [`${name}/device=${device}`],
      })),
    };
  }

  #describe(dir: string, names: readonly string[]): void {
    const devices = names.map((name) => ({ name, containerEdits: { env: [`DEVICE_${name.toUpperCase()}=here`] } }));
    mkdirSync(dir, { recursive: true });
    const file = join(dir, `${this.#options.name}-${names.join('-')}.json`);
    writeFileSync(file, JSON.stringify({ cdiVersion: '0.6.0', kind: `${this.#options.name}/device`, devices }));
  }
}
