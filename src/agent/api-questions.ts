/** Asks the API and the daemon for what the client does not know: other machines' agents, whom it can reach, where and for whom backups are made. */
import { type IncomingMessage, request } from 'node:http';
import type { BackupSettings } from '../backup/targets/index.ts';
import { errorMessage } from '../lib/errors.ts';
import { type ImageNodes, imageNodesPath, type KeptTag, keptTagPath } from '../machinery/pods/tag-digests.ts';
import { type Status, StatusError, serviceUnavailable } from '../machinery/status.ts';
import { type BackupKey, backupKeyPath, backupSettingsPath } from '../machinery/volumes/backups.ts';
import type { CopyState } from './mirror/history.ts';
import type { Way } from './mirror/process-calls.ts';

/** The answer to a GET request to another machine's agent. Rejects with a StatusError when there is none. */
export type ReadFromNode = (node: string, path: string, signal: AbortSignal) => Promise<AsyncIterable<Buffer>>;

/** The longest silence. The other machine reads its disk meanwhile. */
const silenceMs = 60_000;

/**
 * The public key for backups; null: they shall not be encrypted; undefined: nobody has decided. Where it cannot be told there must be no backup.
 */
export type ReadRecipient = (signal: AbortSignal) => Promise<string | null | undefined>;

export const nodeReader =
  (apiSocket: string): ReadFromNode =>
  (node, path, signal) =>
    read(apiSocket, `/api/v1/nodes/${encodeURIComponent(node)}/proxy${path}`, `node ${node}`, signal);

/** How another machine's copy of a volume is reached, for the machine that writes to it in this term. */
export const wayReader =
  (apiSocket: string) =>
  async (node: string, volume: string, term: number, signal: AbortSignal): Promise<Way> => {
    const path = `/api/v1/nodes/${encodeURIComponent(node)}/proxy/volumes/${volume}/way/${term}`;
    const { host, port, key } = JSON.parse(await textOf(await read(apiSocket, path, `node ${node}`, signal)));
    return { host, port, key: Buffer.from(key, 'hex') };
  };

/** What another node's disk has of a replicated volume; undefined: no replica. */
export const replicaStateReader =
  (apiSocket: string) =>
  async (node: string, volume: string, signal: AbortSignal): Promise<CopyState | undefined> => {
    const path = `/api/v1/nodes/${encodeURIComponent(node)}/proxy/volumes/${volume}/replica`;
    return (JSON.parse(await textOf(await read(apiSocket, path, `node ${node}`, signal))) as { state?: CopyState }).state;
  };

export const recipientReader =
  (apiSocket: string): ReadRecipient =>
  async (signal) => {
    const answer = await read(apiSocket, backupKeyPath, 'the API server', signal);
    return (JSON.parse(await textOf(answer)) as Partial<BackupKey>).recipient;
  };

/** What a registry has told the cluster that this tag means: `repository@sha256:…`. Takes normalized names. */
export type ReadTag = (image: string, signal: AbortSignal) => Promise<string | undefined>;

export const tagReader =
  (apiSocket: string): ReadTag =>
  async (image, signal) => {
    const answer = await read(apiSocket, `${keptTagPath}?image=${encodeURIComponent(image)}`, 'the API server', signal);
    return (JSON.parse(await textOf(answer)) as KeptTag).digest;
  };

/** The names of machines whose Nodes list the image. Takes normalized names. */
export type ReadImageNodes = (image: string, signal: AbortSignal) => Promise<readonly string[]>;

export const imageNodesReader =
  (apiSocket: string): ReadImageNodes =>
  async (image, signal) => {
    const answer = await read(apiSocket, `${imageNodesPath}?image=${encodeURIComponent(image)}`, 'the API server', signal);
    return (JSON.parse(await textOf(answer)) as ImageNodes).nodes;
  };

/** Where this machine saves volumes; undefined: nowhere. The settings may have keys, so they are no arguments of a process. */
export const settingsReader =
  (controlSocket: string) =>
  async (signal: AbortSignal): Promise<BackupSettings | undefined> => {
    const answer = await read(controlSocket, backupSettingsPath, 'the daemon', signal);
    return (JSON.parse(await textOf(answer)) as { settings?: BackupSettings }).settings;
  };

function read(socketPath: string, path: string, whom: string, signal: AbortSignal): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const call = request({ socketPath, path, signal, timeout: silenceMs }, async (response) => {
      if (response.statusCode === 200) return resolve(response);
      try {
        const told = JSON.parse(await textOf(response)) as Status & { error?: string };
        reject(told.error === undefined ? new StatusError(told) : serviceUnavailable(`${whom}: ${told.error}`));
      } catch (error) {
        reject(serviceUnavailable(`invalid response from ${whom}: ${errorMessage(error)}`));
      }
    });
    call.on('timeout', () => call.destroy(new Error('request timed out')));
    call.on('error', (error) => reject(serviceUnavailable(`cannot reach ${whom}: ${errorMessage(error)}`)));
    call.end();
  });
}

async function textOf(answer: IncomingMessage): Promise<string> {
  const pieces: Buffer[] = [];
  for await (const piece of answer as AsyncIterable<Buffer>) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}
