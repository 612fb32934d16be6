/** Queries other nodes' agents for volumes, and the daemon for the backup target and key. */

import { text as textOf } from 'node:stream/consumers';
import type { BackupSettings } from '../../backup/targets/index.ts';
import { socketGet } from '../../machinery/client/socket-get.ts';
import { type BackupKey, backupKeyPath, backupSettingsPath } from '../../machinery/volumes/backups.ts';
import type { ReplicaEndpoint } from '../replication/process/process-calls.ts';
import type { ReplicaState } from '../replication/protocol/history.ts';

/** Sends a GET request to another node's agent. Rejects with a StatusError if there is no response. */
export type ReadFromNode = (node: string, path: string, signal: AbortSignal) => Promise<AsyncIterable<Buffer>>;

/** The public key for backups. null: unencrypted; undefined: not chosen yet. No backup may be made if it cannot be read. */
export type ReadRecipient = (signal: AbortSignal) => Promise<string | null | undefined>;

export const nodeReader =
  (apiSocket: string): ReadFromNode =>
  (node, path, signal) =>
    socketGet(apiSocket, `/api/v1/nodes/${encodeURIComponent(node)}/proxy${path}`, `node ${node}`, signal);

/** Reads the address and key of another node's replica, for the volume's writer in this term. */
export const replicaEndpointReader =
  (apiSocket: string) =>
  async (node: string, volume: string, term: number, signal: AbortSignal): Promise<ReplicaEndpoint> => {
    const path = `/api/v1/nodes/${encodeURIComponent(node)}/proxy/volumes/${volume}/way/${term}`;
    const { host, port, key } = JSON.parse(await textOf(await socketGet(apiSocket, path, `node ${node}`, signal)));
    return { host, port, key: Buffer.from(key, 'hex') };
  };

/** Reads the on-disk state of another node's replica; undefined if it has none. */
export const replicaStateReader =
  (apiSocket: string) =>
  async (node: string, volume: string, signal: AbortSignal): Promise<ReplicaState | undefined> => {
    const path = `/api/v1/nodes/${encodeURIComponent(node)}/proxy/volumes/${volume}/replica`;
    return (JSON.parse(await textOf(await socketGet(apiSocket, path, `node ${node}`, signal))) as { state?: ReplicaState }).state;
  };

export const recipientReader =
  (apiSocket: string): ReadRecipient =>
  async (signal) => {
    const response = await socketGet(apiSocket, backupKeyPath, 'the API server', signal);
    return (JSON.parse(await textOf(response)) as Partial<BackupKey>).recipient;
  };

/** Reads this node's volume backup target, if any. The settings may hold keys, so they are not process arguments. */
export const settingsReader =
  (controlSocket: string) =>
  async (signal: AbortSignal): Promise<BackupSettings | undefined> => {
    const response = await socketGet(controlSocket, backupSettingsPath, 'the daemon', signal);
    return (JSON.parse(await textOf(response)) as { settings?: BackupSettings }).settings;
  };
