/** The cluster's backup target for a host that has only a kubeconfig (docs/adr/0128-relayed-backup-targets.md). */
import { existsSync } from 'node:fs';
import { json } from 'node:stream/consumers';
import { locationOf } from '../../backup/repository.ts';
import { type BackupTarget, isBucket, type TargetAdvice, TargetError, type TargetSettings } from '../../backup/target.ts';
import { decodeReply, keepaliveMs, RelayedTarget } from '../../backup/targets/relayed.ts';
import { knownBackup } from '../../cluster/settings/cli.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { errorMessage, tolerating } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { BackupStatus, LastBackup, TargetCall, TargetDescription } from '../../rpc/messages/backup.ts';
import type { AccessOptions, Api } from '../client/api-access.ts';
import { controlPath } from '../client/cluster-call.ts';
import { requestStream } from '../client/control-client.ts';
import { apiUnless, isNode, readStatus, refusal } from '../client/remote-node.ts';
import { commandFailed } from '../terminal/errors.ts';

/** A node sends keepalives, so a longer silence is a lost connection. */
const silenceMsMax = 6 * keepaliveMs;

/** All requests go to one control-plane node, whichever responds at the API's address. */
export class TargetRelay {
  readonly description: TargetDescription;
  readonly #api: Api;

  private constructor(api: Api, description: TargetDescription) {
    this.#api = api;
    this.description = description;
  }

  /** Throws unless the user is an administrator, and the cluster has this call. Without `node`, the cluster chooses. */
  static async open(api: Api, node?: string, signal?: AbortSignal): Promise<TargetRelay> {
    return new TargetRelay(api, (await json(send(api, { verb: 'describe', node }, signal))) as TargetDescription);
  }

  /** Throws if the cluster has none. */
  get target(): NonNullable<TargetDescription['target']> & { files: BackupTarget } {
    const { target } = this.description;
    if (!target) throw commandFailed('backup.to is not set: set a backup target with: kontiki setup backups TARGET');
    return { ...target, files: new RelayedTarget((request) => this.#send({ ...request, location: target.location })) };
  }

  /** For the cluster's bucket, if it has one. Writes nothing. */
  async advice(signal: AbortSignal): Promise<TargetAdvice[]> {
    const { to = '', location } = this.description.target ?? {};
    if (!isBucket(to)) return [];
    return new RelayedTarget((request) => this.#send({ ...request, location }, signal)).examine('read');
  }

  /** For a target that is not yet the cluster's. */
  examine(place: TargetSettings, signal?: AbortSignal): Promise<TargetAdvice[]> {
    return new RelayedTarget((request) => this.#send({ ...request, place }, signal)).examine('write');
  }

  async backUp(): Promise<LastBackup> {
    return (await json(this.#send({ verb: 'backUp' }))) as LastBackup;
  }

  async status(): Promise<BackupStatus | undefined> {
    return (await readStatus(this.#api)).backups;
  }

  async *#send(call: TargetCall, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const node = this.description.nodeName;
    try {
      yield* send(this.#api, { ...call, node }, signal);
    } catch (error) {
      throw error instanceof TargetError ? new TargetError(error.code, `on ${node}: ${error.message}`) : error;
    }
  }
}

function send(api: Api, body: TargetCall, signal?: AbortSignal): AsyncIterable<Uint8Array> {
  async function* reply(): AsyncGenerator<Uint8Array> {
    const silent = new AbortController();
    // Only the waits count: the reader may pause, such as to ask for the key.
    const inTime = <T>(wait: Promise<T>): Promise<T> => {
      const timer = systemClock.setTimer(silenceMsMax, () => silent.abort(new Error(`no data for ${silenceMsMax / 1_000} s`)));
      return abortable(wait, silent.signal).finally(() => timer.cancel());
    };
    const ended = AbortSignal.any([silent.signal, ...(signal ? [signal] : [])]);

    const opening = api.stream('POST', controlPath, { call: 'POST /backup/target', body }, ended);
    const stream = await inTime(opening).catch(refusal(api));
    try {
      const chunks = stream[Symbol.asyncIterator]();
      for (let chunk = await inTime(chunks.next()); !chunk.done; chunk = await inTime(chunks.next())) yield chunk.value;
    } catch (error) {
      throw commandFailed(`the connection to ${api.url} was lost: ${errorMessage(error)}; try again`, error);
    } finally {
      stream.destroy();
    }
  }
  return decodeReply(reply());
}

/** Undefined unless this host's daemon runs, relays, and backs up to that place. It needs no quorum. */
export async function targetOfDaemon(
  { dataDir, nodeName }: NodeConfig,
  place: TargetSettings,
): Promise<BackupTarget | undefined> {
  async function* call(body: TargetCall): AsyncGenerator<Uint8Array> {
    yield* decodeReply(await requestStream(pathsOf(dataDir).controlSocket, 'POST /backup/target', { ...body, node: nodeName }));
  }
  const location = locationOf(place);
  // Other checks report a daemon that does not respond.
  const description = (await json(call({ verb: 'describe' })).catch(() => undefined)) as TargetDescription | undefined;
  return description?.target?.location === location ? new RelayedTarget((request) => call({ ...request, location })) : undefined;
}

export const isControlPlane = ({ dataDir }: NodeConfig): boolean => existsSync(pathsOf(dataDir).kubeconfig);

/** A user other than root cannot read what a node knows. */
export const knowsTarget = (config: NodeConfig): boolean =>
  tolerating(['EACCES'], () => knownBackup(linuxFiles, config).to) !== undefined;

async function relayUnless(isLocal: () => boolean, options: AccessOptions): Promise<TargetRelay | undefined> {
  const api = apiUnless(isLocal, options);
  return api && TargetRelay.open(api);
}

/** Undefined if this host reads the target itself. That needs no daemon, as after a disaster. */
export const relayForReading = (options: AccessOptions, config: NodeConfig): Promise<TargetRelay | undefined> =>
  relayUnless(() => isControlPlane(config) || knowsTarget(config), options);

/** Undefined if this host's daemon makes the backup. A worker does not get the keys of a bucket. */
export const relayForSaving = (options: AccessOptions, config: NodeConfig): Promise<TargetRelay | undefined> =>
  relayUnless(() => isControlPlane(config) || (isNode(config) && knowsTarget(config)), options);
