/**
 * Prepares the devices of ResourceClaims once per claim, however many pods share it, and unprepares them after the last pod. A
 * claim is checkpointed before its drivers are called, so after a crash the agent repeats the call, which drivers allow, and
 * leaks none.
 */

import { join } from 'node:path';
import { readStored, writeAtomic } from '../../../host/linux/durable-file.ts';
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { allOrFirstError } from '../../../lib/async/promises.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import { errorMessage } from '../../../lib/errors.ts';
import * as shape from '../../../lib/files/shape.ts';
import type { FileFormat } from '../../../lib/files/stored-file.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import {
  claimOwnershipProblem,
  deviceClaimNamesOf,
  deviceClaimsOf,
  isReservedFor,
} from '../../../machinery/devices/pod-claims.ts';
import type { ResourceClaim } from '../../../machinery/kinds/device-types.ts';
import type { Container, ContainerStatus, Pod } from '../../../machinery/kinds/types.ts';
import { resourceClaims } from '../../../machinery/resources/resources.ts';
import { AgentError } from '../../errors.ts';
import type { EditSource } from '../../runtime/container-edits.ts';
import type { ClaimDrivers } from './claim-drivers.ts';
import type { PreparedDevice } from './driver-calls.ts';

/** A claim that is, or may be, prepared here. */
export interface HeldClaim {
  namespace: string;
  name: string;
  uid: string;
  /** The uids of the pods that need it. */
  pods: string[];
  /** Its exclusive devices: `DRIVER/POOL/DEVICE`. */
  own: string[];
  /** Keyed by driver; null until that driver has prepared its devices. */
  drivers: Record<string, PreparedDevice[] | null>;
}

const format: FileFormat = {
  shape: shape.list(
    shape.object({ uid: shape.string, pods: shape.list(shape.string), own: shape.list(shape.string), drivers: shape.object() }),
  ),
  fix: 'remove it and reboot the node, so that its devices are prepared again',
};

export interface ClaimedDevicesOptions {
  drivers: ClaimDrivers;
  client: Client;
  dataDir: string;
  clock: Clock;
  logger: Logger;
  /** Called when devices are released. Other pods may be waiting for them. */
  onReleased?(): void;
}

type ResourceStatus = NonNullable<ContainerStatus['allocatedResourcesStatus']>[number];

const fileName = 'resource-claims.json';
const cleanMs = 60_000;
/** The driver of a former pod's devices may be about to start. */
const cleanAgainMs = 5_000;

export class ClaimedDevices {
  readonly #options: ClaimedDevicesOptions;
  readonly #claims = new Map<string, HeldClaim>();
  /** `CLAIM/DRIVER` pairs prepared since this agent started. Before that, the node or driver may have restarted. */
  readonly #prepared = new Set<string>();
  /** Serializes work per claim. */
  readonly #serializer = new KeyedMutex();
  #saving: Promise<void> = Promise.resolve();
  #cleaning: RepeatingTask | undefined;

  constructor(options: ClaimedDevicesOptions) {
    this.#options = options;
  }

  /** Reads what earlier agents have prepared. */
  async start(): Promise<void> {
    for (const claim of (await readStored<HeldClaim[]>(this.#file, format)) ?? []) this.#claims.set(claim.uid, claim);
  }

  get #file(): string {
    return join(this.#options.dataDir, fileName);
  }

  /** Prepares all claims of a pod. AgentError 'Device', naming the claim or driver, while one is not ready. */
  async prepare(pod: Pod, signal: AbortSignal): Promise<void> {
    const claims = await this.#claimsOf(pod, signal);
    // Checkpoint nothing for a pod whose driver never registered, so that the pod can be deleted.
    for (const claim of claims) for (const driver of driversOf(claim)) this.#options.drivers.demand(driver);
    await Promise.all(
      claims.map((claim) => this.#serializer.run(claim.metadata.uid!, () => this.#prepareOne(pod, claim, signal))),
    );
  }

  /** Releases the claims of a pod that has fully stopped. AgentError 'Device' while a driver fails to unprepare. */
  async release(podUid: string, signal = new AbortController().signal): Promise<void> {
    const held = [...this.#claims.values()].filter(({ pods }) => pods.includes(podUid));
    await Promise.all(held.map(({ uid }) => this.#serializer.run(uid, () => this.#releaseOne(podUid, uid, signal))));
  }

  /** Starts releasing the claims of pods that this node no longer has, for example after their records were lost. */
  follow(podUids: () => ReadonlySet<string>): void {
    const { clock, logger } = this.#options;
    let failures = 0;
    const run = async () => {
      const known = podUids();
      const gone = [...this.#claims.values()].flatMap(({ pods }) => pods.filter((uid) => !known.has(uid)));
      await allOrFirstError([...new Set(gone)].map((uid) => this.release(uid)));
      failures = 0;
    };
    const onError = (error: unknown) =>
      logger[failures++ === 0 ? 'info' : 'debug']({ error }, 'failed to unprepare the devices of a terminated pod; retrying');
    this.#cleaning = new RepeatingTask({
      health: new LoopHealth('claimed devices', logger),
      clock,
      intervalMs: () => (failures === 0 ? cleanMs : cleanAgainMs),
      run,
      onError,
    });
    this.#cleaning.start();
  }

  async stop(): Promise<void> {
    await this.#cleaning?.stop();
    await this.#saving;
  }

  /** The edits for the claims and requests that a container names. */
  readonly edits: EditSource = async (pod, container) => {
    const cdiDevices = this.devicesOf(pod, container).flatMap(({ devices }) => devices.flatMap((one) => one.cdiDeviceIds ?? []));
    return cdiDevices.length > 0 ? [{ cdiDevices: [...new Set(cdiDevices)] }] : [];
  };

  /** The prepared devices of a container, by claim, driver and the request that the container names. */
  devicesOf(
    pod: Pod,
    container: Container,
  ): { claim: HeldClaim; entry: string; request: string; driver: string; devices: PreparedDevice[] }[] {
    return wantedBy(pod, container).flatMap(({ entry, claimName, request }) => {
      const claim = this.#find(pod, claimName);
      return Object.entries(claim?.drivers ?? {}).map(([driver, all]) => {
        const devices = (all ?? []).filter(
          ({ requestNames = [] }) => !request || requestNames.length === 0 || requestNames.includes(request.split('/')[0]!),
        );
        return { claim: claim!, entry, request, driver, devices };
      });
    });
  }

  /** The pods that have, or may have, devices by claims. */
  get podUids(): Set<string> {
    return new Set([...this.#claims.values()].flatMap(({ pods }) => pods));
  }

  readonly healthOf = (pod: Pod, container: Container): ResourceStatus[] => {
    const found = new Map<string, ResourceStatus>();
    for (const { entry, request, driver, devices } of this.devicesOf(pod, container)) {
      if (entry === '' || devices.length === 0) continue;
      const name = `claim:${entry}${request && `/${request}`}`;
      const resources = devices.map(({ cdiDeviceIds = [], poolName = '', deviceName = '' }) => ({
        resourceID: cdiDeviceIds[0] ?? `${driver}/${poolName}/${deviceName}`,
        ...this.#options.drivers.healthOf(driver, poolName, deviceName),
      }));
      found.set(name, { name, resources: [...(found.get(name)?.resources ?? []), ...resources] });
    }
    return [...found.values()];
  };

  #find({ metadata }: Pod, name: string): HeldClaim | undefined {
    return [...this.#claims.values()].find(
      (claim) => claim.name === name && claim.namespace === metadata.namespace && claim.pods.includes(metadata.uid!),
    );
  }

  async #claimsOf(pod: Pod, signal: AbortSignal): Promise<ResourceClaim[]> {
    const { namespace = '', name: podName, uid } = pod.metadata;
    const entries = deviceClaimsOf(pod);
    const unmade = entries.find(({ claimName }) => claimName === undefined);
    if (unmade) throw new AgentError('Device', `pod claim ${unmade.entry}: ResourceClaim not created yet`);
    const own = new Set(entries.flatMap((each) => (each.own && each.claimName ? [each.claimName] : [])));
    return Promise.all(
      deviceClaimNamesOf(pod).map(async (name) => {
        const claim = await this.#options.client.get(resourceClaims, name, { namespace, signal }).catch((error: unknown) => {
          signal.throwIfAborted();
          throw new AgentError('Device', `fetch ResourceClaim ${name}: ${errorMessage(error)}`, {}, error);
        });
        const foreign = own.has(name) ? claimOwnershipProblem(pod, claim) : undefined;
        if (foreign) throw new AgentError('Device', foreign);
        const forbidden = `pod ${podName} (${uid}) is not allowed to use ResourceClaim ${name} (${claim.metadata.uid})`;
        if (!isReservedFor(claim, pod)) throw new AgentError('Device', forbidden);
        if (!claim.status?.allocation) throw new AgentError('Device', `ResourceClaim ${name}: not allocated`);
        return claim;
      }),
    );
  }

  async #prepareOne(pod: Pod, claim: ResourceClaim, signal: AbortSignal): Promise<void> {
    const { name, namespace = '', uid = '' } = claim.metadata;
    const held = this.#claims.get(uid) ?? { namespace, name, uid, pods: [], own: ownDevicesOf(claim), drivers: {} };
    if (!this.#claims.has(uid)) this.#refuseSharing(held);
    for (const driver of driversOf(claim)) held.drivers[driver] ??= null;
    const isNew = !held.pods.includes(pod.metadata.uid!);
    if (isNew) held.pods.push(pod.metadata.uid!);
    this.#claims.set(uid, held);
    if (isNew) await this.#save();
    for (const driver of Object.keys(held.drivers)) {
      if (this.#prepared.has(`${uid}/${driver}`)) continue;
      const prepared = await this.#options.drivers.prepare(driver, [{ namespace, name, uid }], signal);
      held.drivers[driver] = prepared.get(uid)!;
      await this.#save();
      this.#prepared.add(`${uid}/${driver}`);
    }
  }

  /** The claim of a force-deleted pod may be gone from the API while its devices are still in use here. */
  #refuseSharing({ own }: HeldClaim): void {
    for (const other of this.#claims.values()) {
      const device = own.find((each) => other.own.includes(each));
      if (device)
        throw new AgentError('Device', `device ${device} is still in use by ResourceClaim ${other.namespace}/${other.name}`);
    }
  }

  async #releaseOne(podUid: string, uid: string, signal: AbortSignal): Promise<void> {
    const held = this.#claims.get(uid);
    if (!held?.pods.includes(podUid)) return;
    if (held.pods.length === 1) {
      const { namespace, name } = held;
      for (const driver of Object.keys(held.drivers)) {
        // Whatever the call's outcome, the next pod must prepare the claim again.
        this.#prepared.delete(`${uid}/${driver}`);
        await this.#options.drivers.unprepare(driver, [{ namespace, name, uid }], signal);
      }
      this.#claims.delete(uid);
    } else held.pods = held.pods.filter((each) => each !== podUid);
    await this.#save();
    if (!this.#claims.has(uid)) this.#options.onReleased?.();
  }

  /** Writes are serialized, and each has the latest state. */
  #save(): Promise<void> {
    const write = () => writeAtomic(this.#file, JSON.stringify([...this.#claims.values()]));
    const saved = this.#saving.then(write);
    this.#saving = saved.catch(() => undefined);
    return saved;
  }
}

const resultsOf = ({ status }: ResourceClaim) => status?.allocation?.devices?.results ?? [];

const driversOf = (claim: ResourceClaim): string[] => [...new Set(resultsOf(claim).map(({ driver }) => driver))];

/** Admin access and device shares are not exclusive. */
const ownDevicesOf = (claim: ResourceClaim): string[] =>
  resultsOf(claim).flatMap(({ driver, pool, device, adminAccess, shareID }) =>
    adminAccess || shareID ? [] : `${driver}/${pool}/${device}`,
  );

/** The claims and requests that a container names, including the claim for its extended resources. */
function wantedBy(pod: Pod, { name, resources }: Container): { entry: string; claimName: string; request: string }[] {
  const entries = deviceClaimsOf(pod);
  const named = (resources?.claims ?? []).flatMap(({ name: entry, request = '' }) => {
    const claimName = entries.find((each) => each.entry === entry)?.claimName;
    return claimName ? [{ entry, claimName, request }] : [];
  });
  const { resourceClaimName, requestMappings = [] } = pod.status?.extendedResourceClaimStatus ?? {};
  const extended = requestMappings.flatMap(({ containerName, requestName }) =>
    containerName === name && resourceClaimName ? [{ entry: '', claimName: resourceClaimName, request: requestName }] : [],
  );
  return [...named, ...extended];
}
