/** The call by which an administrator's workstation reaches the backup target (docs/adr/0128-relayed-backup-targets.md). */
import { json } from 'node:stream/consumers';
import { locationOf } from '../../backup/repository.ts';
import { type BackupSettings, isBucket, TargetError, type TargetSettings } from '../../backup/target.ts';
import { asJson, decodeReply, encodeReply, type TargetRequest } from '../../backup/targets/relayed.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { LastBackup, TargetCall, TargetDescription } from '../../rpc/messages/backup.ts';
import type { ByteStream, Handlers, RpcClient } from '../../rpc/table.ts';

export type SendToTarget = (place: TargetSettings, request: TargetRequest, signal: AbortSignal) => ByteStream;

export interface TargetCallOptions {
  nodeName: string;
  clusterId: string;
  /** Undefined if this node makes no backups. */
  settings: () => BackupSettings | undefined;
  isFromFile: () => boolean;
  last: () => LastBackup | undefined;
  backUp: () => Promise<LastBackup>;
  send: SendToTarget | undefined;
  /** Undefined unless it is a control-plane node. */
  peer: (nodeName: string) => Pick<RpcClient, 'stream'> | undefined;
  clock: Clock;
}

/** If the node of the last backup does not respond within this time, this node serves. */
const peerTimeoutMs = 5_000;

export function targetHandlers(options: TargetCallOptions): Handlers<'POST /backup/target'> {
  const { nodeName, clusterId, clock } = options;

  async function* forward(call: TargetCall, node: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const peer = options.peer(node);
    if (!peer) throw new TargetError('Server', `${node} is not a control-plane node`);
    yield* decodeReply(await peer.stream('POST /backup/target', { ...call, node }, signal));
  }

  function describe(): TargetDescription {
    const last = options.last();
    const about = { nodeName, clusterId, isFromFile: options.isFromFile() };
    const settings = options.settings();
    if (!settings) return about;

    const { place, keep, calendar } = settings;
    const lastUse = last?.to === place.to ? { nodeName: last.nodeName, repositoryId: last.repositoryId } : undefined;
    return { ...about, target: { to: place.to, location: locationOf(place), retention: { keep, ...calendar }, lastUse } };
  }

  /** A directory may exist only on the node that made the last backup. */
  async function describeBest(signal: AbortSignal): Promise<unknown> {
    const own = describe();
    const node = options.last()?.nodeName ?? nodeName;
    if (node === nodeName || (own.target?.lastUse && isBucket(own.target.to))) return own;
    // The command warns if this node lacks the repository.
    return json(forward({ verb: 'describe' }, node, timeoutSignal(clock, peerTimeoutMs, signal))).catch(() => own);
  }

  function placeOf(call: TargetCall): TargetSettings {
    if (call.verb === 'check' && call.place) return call.place;
    const place = options.settings()?.place;
    if (place && locationOf(place) === call.location) return place;
    throw new TargetError('Server', 'the backup target has changed: run the command again');
  }

  async function* serve(call: TargetCall, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    if (call.node !== undefined && call.node !== nodeName) yield* forward(call, call.node, signal);
    else if (call.verb === 'describe') yield* asJson(async () => (call.node === undefined ? describeBest(signal) : describe()));
    else if (call.verb === 'backUp') yield* asJson(options.backUp);
    else if (options.send) yield* options.send(placeOf(call), call, signal);
    else throw new TargetError('Unsupported', 'this node does not relay its backup target');
  }

  return {
    // A call is forwarded at most once.
    'POST /backup/target': async (call, signal, caller) =>
      encodeReply(serve(caller ? { ...call, node: nodeName } : call, signal), clock),
  };
}
