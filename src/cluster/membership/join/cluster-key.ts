/**
 * The cluster key: 256 bits that wrap the keys of encrypted values. Each node keeps it in its own file (mode 0600); it is never
 * in the log. A node without the key gets it from another member over the mutually authenticated transport. See
 * docs/adr/0008-secrets-at-rest.md, and src/cluster/pki for rotation.
 */

import { ClusterKeyFile, clusterKeyBytes, newClusterKey } from '../../../data-dir/cluster-key-file.ts';
import type { Host } from '../../../host/host.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { guidePath } from '../../../lib/manual.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { delay } from '../../../lib/time/clock.ts';
import { membersIn } from '../../../records/recorded-members.ts';
import type { SendPeerRequest } from '../../../rpc/peer-requests.ts';
import { decodePeerResponse, encodePeerRequest } from '../../../rpc/peer-requests.ts';
import { decodeKeys, encodeKeys, encryptionKeysKey, firstKeys, namedBySecret } from '../../../store/index.ts';
import type { ClusterStore } from '../../../store/types.ts';

/** How often the other members are queried for the key, one after another. The daemon does not start without it. */
const roundMs = 500;
const warnEveryRounds = 20;

export interface ClusterKeyOptions {
  file: string;
  store: ClusterStore;
  ownId: string;
  sendRequest: SendPeerRequest;
  host: Pick<Host, 'clock' | 'files' | 'random'>;
  logger: Logger;
  signal: AbortSignal;
}

/**
 * Resolves when this node has the cluster key. The first node that needs one generates it; others wait for a member that has it.
 * Throws NodeError 'ClusterKeyMissing' when this node is alone and has a wrong key or none.
 */
export async function openClusterKey(options: ClusterKeyOptions): Promise<ClusterKeyFile> {
  const { store, host, logger, signal } = options;
  for (let round = 0; ; round++) {
    // Reread each time: an operator may have copied the key there.
    const own = new ClusterKeyFile(host.files, options.file);
    const record = store.get(encryptionKeysKey);
    if (record) {
      const { clusterKey } = decodeKeys(record.value);
      if (own.use(clusterKey)) return own;
      own.add(await requestClusterKey(options, clusterKey));
      if (own.use(clusterKey)) return own;
      if (round % warnEveryRounds === 0) logger.warn({ clusterKey }, 'waiting for a member that has the cluster key');
    } else {
      await makeFirst(options, own);
      if (store.get(encryptionKeysKey)) continue;
    }
    await delay(host.clock, roundMs, signal);
  }
}

/** Writes the key to the file before anything is encrypted with it. If another node was first, the next round queries that one. */
async function makeFirst({ store, host, logger, signal }: ClusterKeyOptions, own: ClusterKeyFile): Promise<void> {
  try {
    await store.barrier(signal);
    if (store.get(encryptionKeysKey)) return;
    const key = own.inUse ?? newClusterKey(host.random);
    own.add([key]);
    const operations = [{ type: 'put', key: encryptionKeysKey, value: encodeKeys(firstKeys(key)) } as const];
    await store.write({ conditions: [{ key: encryptionKeysKey, modRevision: 0 }], operations }, signal);
  } catch (error) {
    if (signal.aborted) throw error;
    logger.warn({ error }, 'failed to store the initial encryption key; retrying');
  }
}

/**
 * All keys of the first other member that has the named key; empty when none returns it. Throws NodeError 'ClusterKeyMissing'
 * when there is no other member.
 */
export async function requestClusterKey(
  { file, store, ownId, sendRequest, logger }: Omit<ClusterKeyOptions, 'host' | 'signal'>,
  name: string,
): Promise<Buffer[]> {
  const listed = () => membersIn(store).filter(({ id }) => id !== ownId);
  let others = listed();
  if (others.length === 0) {
    // A bootstrap node that receives the log again replays it from the start, when it was the only member.
    const isPresent = await store.barrier().then(
      () => true,
      () => false,
    );
    if (!isPresent) return [];
    others = listed();
  }
  if (others.length === 0) {
    throw new NodeError(
      'ClusterKeyMissing',
      `Secrets are encrypted with cluster key ${name}, which is missing from ${file}: copy it there, see ${guidePath('recovery.md')}`,
    );
  }
  for (const { id, addresses } of others) {
    for (const address of addresses) {
      try {
        const { from, response } = await sendRequest(address, encodePeerRequest({ type: 'cluster-key' }), id);
        if (from !== id) continue;
        const { key = '', others: more = [] } = decodePeerResponse('cluster-key', response) ?? {};
        const keys = [key, ...more].map((text) => Buffer.from(text, 'base64')).filter(({ length }) => length === clusterKeyBytes);
        if (keys.some((each) => namedBySecret(each).id === name)) return keys;
      } catch (error) {
        logger.debug({ address, reason: errorMessage(error) }, 'failed to request the cluster key from a member');
      }
    }
  }
  return [];
}
